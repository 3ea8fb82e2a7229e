package io.redislock.reactor.connecting;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisConnectionException;
import io.redislock.reactor.internal.lettuce.connection.PrimaryConnection;
import io.redislock.reactor.internal.lettuce.socket.ConnectFailures;
import java.nio.channels.ClosedChannelException;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

class ConnectFailuresTest {

    @Test
    void failureWithoutAMessageIsNamedByItsClass() {
        Throwable closed = new ClosedChannelException();

        assertThat(ConnectFailures.describe(new RedisConnectionException("Unable to connect", closed)))
                .isEqualTo("Unable to connect: " + closed);
        assertThat(ConnectFailures.describe(closed)).isEqualTo(closed.toString());
        assertThat(new PrimaryConnection(Mono.never(), ClientOptions.create()).explain(closed))
                .isEqualTo(closed.toString());
    }
}
