package io.redislock.spring.boot.internal.connection;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.lettuce.core.RedisCredentials;
import io.lettuce.core.RedisURI;
import io.lettuce.core.StaticCredentialsProvider;
import io.redislock.spring.boot.internal.LocksNotStartedException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;

class RedisUrlParserTest {

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            redis://h                           | false | h:6379
            REDIS://my_redis:7000/              | false | my_redis:7000
            redis://[::1]:7000                  | false | [::1]:7000
            redis://a_1:1, b,[::1]:3            | true  | a_1:1 b:6379 [::1]:3
            redis-sentinel://s_1:1,s2#main      | false | s_1:1 s2:26379
            redis-sentinel://s?sentinelMasterId=main | false | s:26379
            """)
    void addressesAreReadAsWritten(String url, boolean cluster, String addresses) {
        List<RedisURI> uris = RedisUrlParser.parse(url, "", "", cluster);

        assertThat(url.contains("sentinel") ? uris.get(0).getSentinels() : uris)
                .extracting(uri -> uri.getHost() + ":" + uri.getPort()).containsExactly(addresses.split(" "));
    }

    @ParameterizedTest
    @CsvSource({"valkey://h, false, 0", "VALKEYS://h, true, 0", "valkeys-sentinel://h#main, true, 1"})
    void valkeySchemesMeanTheSame(String url, boolean tls, int sentinels) {
        assertThat(parse(url).isSsl()).isEqualTo(tls);
        assertThat(parse(url).getSentinels()).hasSize(sentinels);
    }

    @Test
    @ExtendWith(OutputCaptureExtension.class)
    void onlyATimeoutWithoutAUnitIsWarnedOf(CapturedOutput log) {
        List.of("timeout=50s", "timeout=50ms", "timeout=0", "clientName=timeout=5", "db=5")
                .forEach(parameter -> parse("redis://h?" + parameter));
        assertThat(log).doesNotContain("has no unit");

        assertThat(parse("redis://:secret@h?timeout=5").getTimeout()).isEqualTo(Duration.ofMillis(5));
        parse("redis-sentinel://a,b?db=1&timeout=60#main");

        assertThat(log).containsOnlyOnce("timeout=5 has no unit").containsOnlyOnce("timeout=60 has no unit")
                .doesNotContain("secret");
    }

    @ParameterizedTest
    @ValueSource(strings = {"timeout=5S", "Timeout=5s", "TIMEOUT=5000MS"})
    @ExtendWith(OutputCaptureExtension.class)
    void timeoutIsReadInAnyCase(String parameter, CapturedOutput log) {
        assertThat(parse("redis://h?" + parameter).getTimeout()).isEqualTo(Duration.ofSeconds(5));
        assertThat(log).doesNotContain("has no unit");
    }

    @Test
    @ExtendWith(OutputCaptureExtension.class)
    void capitalsHideNeitherTheDatabaseNorAMissingUnit(CapturedOutput log) {
        assertThat(parse("redis://h?Database=2&Timeout=5").getDatabase()).isEqualTo(2);
        assertThat(log).containsOnlyOnce("timeout=5 has no unit");
    }

    @Test
    void namesOfTheClientAndItsLibraryApply() {
        assertThat(parse("redis://h?clientName=shop&libraryName=locks&libraryVersion=2"))
                .extracting(RedisURI::getClientName, RedisURI::getLibraryName, RedisURI::getLibraryVersion)
                .containsExactly("shop", "locks", "2");
    }

    @Test
    void optionsApplyToEveryServer() {
        String options = "a,b/2?timeout=5s&verifyPeer=none";
        RedisURI primary = parse("rediss-sentinel://" + options + "#main");

        assertThat(primary.getSentinelMasterId()).isEqualTo("main");
        assertThat(primary.getDatabase()).isEqualTo(2);
        assertThat(List.of(List.of(primary), primary.getSentinels(),
                RedisUrlParser.parse("rediss://" + options, "", "", true))).flatMap(uris -> uris)
                .hasSize(5).allMatch(uri -> uri.isSsl() && !uri.isVerifyPeer())
                .extracting(RedisURI::getTimeout).containsOnly(Duration.ofSeconds(5));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            redis://h             | ''      | ''     |         |
            redis://:@h           | default | ''     | default |
            redis://pw@h          | ''      | ''     |         | pw
            redis://pw@h          | bob     | ''     | bob     | pw
            redis://bob@h         | ''      | pw     | bob     | pw
            redis://bob:a+%23:@@h | ''      | ''     | bob     | a+#:@
            redis://bob:old@h     | eve     | p%23/? | eve     | p%23/?
            """)
    void propertiesOverrideTheLoginInTheUrl(String url, String username, String password, String user, String secret) {
        RedisCredentials login = loginOf(RedisUrlParser.parse(url, username, password, false).get(0));

        assertThat(login.getUsername()).isEqualTo(user);
        assertThat(login.hasPassword() ? new String(login.getPassword()) : null).isEqualTo(secret);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            ''                               | false | is empty
            secret@h:6379                    | false | scheme
            "redis://:secret@h"              | false | in quotes
            redis://h:6379 # secret          | false | comment
            redis-sentinel://h#m # secret    | false | comment
            redis://h:6379/2 #secret         | false | comment
            http://:secret@h                 | false | scheme
            redis://:secret@a,redis://b      | true  | more than one scheme
            redis://:secret#word@h           | false | before its @
            redis://secret/1@h               | false | before its @
            redis://:%secret@h               | false | stray %
            redis://bob:secret               | false | host or port
            redis://:secret@                 | false | host or port
            redis://h:                       | false | host or port
            redis://h:0                      | false | host or port
            redis://h:65536                  | false | host or port
            redis://a:1,b:2                  | false | several addresses
            redis://h#secret                 | false | not a Sentinel URL
            redis-sentinel://:secret@h       | false | name of the primary
            redis-sentinel://h#main          | true  | cluster is true
            redis-sentinel://h#m?x=secret    | false | in this order
            redis-sentinel://h#m/2           | false | in this order
            redis://h/secret                 | false | database
            redis://h/99999999999            | false | database
            redis://h?password=secret        | false | parameter
            redis://h?DB=2                   | false | parameter
            redis://h?timeout=5sec           | false | parameter
            redis://h?ssl=true               | false | rediss://
            redis://h?verifyPeer=secret      | false | parameter
            rediss://h?verifyPeer=false      | false | verifyPeer (FULL, CA or NONE)
            rediss://h?ssl_cert_reqs=none    | false | verifyPeer (FULL, CA or NONE)
            redis://bob:@h                   | false | no password
            """)
    void mistakeIsNamedWithoutQuotingTheUrl(String url, boolean cluster, String cause) {
        assertThatThrownBy(() -> RedisUrlParser.parse(url, "", "", cluster))
                .isInstanceOf(LocksNotStartedException.class).hasNoCause().hasMessageContaining(cause)
                .hasMessageNotContaining("secret");
    }

    @Test
    void noPasswordChangesTheServerOrAppearsInAnError() {
        Random random = new Random(1);
        List<String> pieces = List.of("secret", "7", ":", "@", "/", "?", "#", "%", "+", " ", ",", "ü", "[", "&", "\n");
        for (int round = 0; round < 5000; round++) {
            String password = random.ints(1 + random.nextInt(6), 0, pieces.size()).mapToObj(pieces::get)
                    .collect(Collectors.joining());
            String encoded = URLEncoder.encode(password, StandardCharsets.UTF_8).replace("+", "%20");

            assertThat(loginOf(parse("redis://:" + encoded + "@h")).getPassword()).isEqualTo(password.toCharArray());
            try {
                RedisURI raw = parse("redis://bob:" + password + "@h:7000");
                assertThat(raw.getHost() + ":" + raw.getPort()).as(password).isEqualTo("h:7000");
                assertThat(raw.toString()).doesNotContain("secret");
            } catch (LocksNotStartedException rejected) {
                assertThat(rejected).hasNoCause().hasMessageNotContaining("secret");
            }
        }
    }

    private static RedisURI parse(String url) {
        return RedisUrlParser.parse(url, "", "", false).get(0);
    }

    private static RedisCredentials loginOf(RedisURI uri) {
        return ((StaticCredentialsProvider) uri.getCredentialsProvider()).resolveCredentialsNow();
    }
}
