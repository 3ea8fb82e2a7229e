package io.redislock.reactor.topology;

import io.redislock.testsupport.RedisServer;
import org.junit.jupiter.api.Test;

import static org.assertj.core.api.Assertions.assertThat;

class ServerCheckTest {

    @Test
    void serverOfTheTestsKeepsTheContract() {
        ServerCheck check = new ServerCheck(RedisServer.shared().uri());

        assertThat(check.toString()).contains("| standalone | RESP3    | wake-ups   | passed");
        assertThat(check.passed()).isTrue();
    }

    @Test
    void serverThatRefusesCommandsFailsWithItsReason() {
        try (RedisServer server = RedisServer.start("rename-command EVALSHA \"\"")) {
            ServerCheck check = new ServerCheck(server.uri());

            assertThat(check.toString()).contains("unknown command 'EVALSHA'");
            assertThat(check.passed()).isFalse();
        }
    }

    @Test
    void serverThatCannotBeReachedFailsWithTheReason() {
        ServerCheck check = new ServerCheck("redis://127.0.0.1:1");

        assertThat(check.toString()).contains("Connection refused");
        assertThat(check.passed()).isFalse();
    }
}
