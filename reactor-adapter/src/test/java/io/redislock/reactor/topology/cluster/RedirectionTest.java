package io.redislock.reactor.topology.cluster;

import io.lettuce.core.RedisURI;
import io.redislock.reactor.internal.lettuce.command.Redirection;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

import static org.assertj.core.api.Assertions.assertThat;

class RedirectionTest {

    @ParameterizedTest
    @CsvSource({
        "127.0.0.2:7001, 127.0.0.2", "node.example:7001, node.example", "::1:7001, ::1", "[::1]:7001, ::1",
        "2001:db8::2:7001, 2001:db8::2", ":7001, 2001:db8::1", "?:7001, 2001:db8::1"})
    void hostIsTheOneNamedOrElseTheOneThatAnswered(String named, String host) {
        String address = Redirection.address("ASK 12 " + named, "2001:db8::1:7000");

        assertThat(Redirection.uri(address, RedisURI.create("redis://seed.example/3")))
                .extracting(RedisURI::getHost, RedisURI::getPort, RedisURI::getDatabase).containsExactly(host, 7001, 0);
    }
}
