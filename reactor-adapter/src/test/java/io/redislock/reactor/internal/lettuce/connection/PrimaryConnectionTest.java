package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.codec.StringCodec;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

import static org.assertj.core.api.Assertions.assertThat;

public class PrimaryConnectionTest {

    private static final String REFUSED = "READONLY You can't write against a read only replica.";

    private final RedisClient client = RedisClient.create(RedisServer.shared().uri());
    private final AtomicInteger replacements = new AtomicInteger();
    private final PrimaryConnection primary = TestConnections.toPrimary(connect(), Mono.fromCallable(() -> {
        replacements.incrementAndGet();
        return connect();
    }).subscribeOn(Schedulers.boundedElastic())).server();

    @AfterEach
    void close() {
        primary.close().block();
        client.shutdown();
    }

    @Test
    void lateRefusalByTheReplacedConnectionIsSentAgainAtOnce() {
        StoreCommand<String> first = ping();
        primary.send(first);
        StoreCommand<String> second = ping();
        primary.refused(first, second, REFUSED);
        Await.until("the connection is replaced, and the command sent again", second::isDone);
        int tries = replacements.get(); // more than one where connecting takes long

        StoreCommand<String> third = ping();
        primary.refused(first, third, REFUSED);

        Await.until("the other command is sent again", third::isDone);
        assertThat(replacements).hasValue(tries);
    }

    private StatefulRedisConnection<String, String> connect() {
        return client.connect(StringCodec.UTF8);
    }

    public static StoreCommand<String> ping() {
        return StoreRequest.ping().command(new StoreCommand.Listener<>() {

            @Override
            public void onReply(StoreCommand<String> command) {
                // the test waits for the command itself
            }

            @Override
            public void onFailure(StoreCommand<String> command, Throwable failure) {
                // as above
            }
        });
    }
}
