package io.redislock.reactor.internal.lettuce.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.internal.store.Unavailable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RedisErrorKindTest {

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            DENIED          | NOPERM this user has no permissions to access one of the keys used as arguments
            DENIED          | ERR The user executing the script can't run this command or subcommand
            DENIED          | ERR ACL failure in script: No permissions to access a key
            READ_ONLY       | ERR Error running script (call to f_0): @user_script:1: -READONLY You can't write
            NOT_READY       | CLUSTERDOWN The cluster is down
            SLOT_NOT_SERVED | CLUSTERDOWN Hash slot not served
            BUSY            | BUSY Redis is busy running a script
            OTHER           | BUSYKEY Target key name already exists
            UNSUPPORTED     | ERR unknown command 'DELEX', with args beginning with: 'NOPERM' 'WRONGTYPE'
            UNSUPPORTED     | ERR Unknown subcommand or wrong number of arguments for 'TRACKING'. Try CLIENT HELP
            UNSUPPORTED     | ERR syntax error
            UNSUPPORTED     | ERR command 'spublish' is not allowed
            CANNOT_STORE    | ERR Error running script (call to f_0): @user_script:1: @user_script: 1: -OOM command not
            PRECONDITION_FAILED | NOAUTH Authentication required.
            OTHER           | ERR Connection timed out
            DENIED          | ERR This Redis command is not allowed from script script: 0, on @user_script:9.
            DENIED          | ERR Error running script: @user_script: 9: Unknown Redis command called from Lua script
            DENIED          | ERR Unknown command called from script script: 8a3f, on @user_script:9.
            """)
    void similarRepliesAreToldApart(RedisErrorKind kind, String reply) {
        assertThat(RedisErrorKind.of(reply)).isEqualTo(kind);
        assertThat(RedisErrorKind.toException(reply) instanceof Unavailable.Denied)
                .isEqualTo(kind == RedisErrorKind.DENIED);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            false | NOPERM this user has no permissions to run the 'evalsha' command
            false | ERR ACL failure in script: no permissions script: 0, on @user_script:2.
            true  | ERR ACL failure in script: no permissions script: 0, on @user_script:3.
            true  | ERR Error running script (call to f_0): @user_script:3: The user executing the script can't run it
            true  | ERR ACL failure in script: no permissions
            true  | upstream failure
            """)
    void scriptHadNoEffectOnlyIfItEndedBeforeItsFirstWrite(boolean unknown, String reply) {
        String script = "redis.call('GET', KEYS[1])\nredis.call('SET', KEYS[1], '')\nredis.call('PTTL', KEYS[1])";

        assertThat(RedisErrorKind.leavesOutcomeUnknown(reply, script)).isEqualTo(unknown);
    }
}
