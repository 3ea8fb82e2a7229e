package io.redislock.reactor.connecting;

import io.lettuce.core.ClientOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LongWait;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisNode;
import io.redislock.testsupport.ReplicatedRedis;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

/** A command that a replica has refused waits for a primary, but not for longer than its caller does. */
class RefusedCommandTest {

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onTheSharedServer();

    private final ReplicatedRedis redis = ReplicatedRedis.start(1);
    private final RedisNode node = redis.primary();
    private final String key = FIXTURE.freshKey();

    @AfterEach
    void stop() {
        redis.close();
    }

    @Test
    void endsWhenTheLocksAreClosed() {
        ReactiveRedisLocks locks = FIXTURE.locks(FIXTURE.client(node.uri(), ClientOptions.create()),
                builder -> builder);
        node.replicaOf(redis.nodes().get(1));
        CompletableFuture<Boolean> taking = locks.take(key, "ours", LongWait.HOUR).toFuture();
        LocksFixture.settle(locks, key);

        locks.close().block(Await.PATIENCE);

        LockUnavailableException unavailable = catchThrowableOfType(LockUnavailableException.class,
                () -> Mono.fromFuture(taking).block(Await.PATIENCE));
        assertThat(unavailable).hasMessageContaining("closed");
        assertThat(unavailable.outcomeUnknown()).isFalse();
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void isNotSentAfterItsTimeoutEvenIfAnEarlierCopyMayHaveRun() {
        try (FaultProxy proxy = FaultProxy.to(node)) {
            ReactiveRedisLocks locks = FIXTURE.locks(FIXTURE.client(proxy.uri(), ClientOptions.create()),
                    builder -> builder.defaults(LocksFixture.IMPATIENT));
            proxy.blackhole(true);
            CompletableFuture<Boolean> taking = locks.take(key, "ours", LongWait.HOUR).toFuture();
            node.replicaOf(redis.nodes().get(1));
            proxy.cut();
            proxy.blackhole(false);

            LockUnavailableException unavailable = catchThrowableOfType(LockUnavailableException.class,
                    () -> Mono.fromFuture(taking).block(Await.PATIENCE));
            assertThat(unavailable.outcomeUnknown()).isTrue();
            node.promote();
            Await.until("a lock can be had", () -> locks.withLock(FIXTURE.freshKey(), lock -> Mono.just(true))
                    .onErrorReturn(LockUnavailableException.class, false).block(Await.PATIENCE));

            assertThat(FIXTURE.client(node.uri(), ClientOptions.create()).connect().sync().get(key)).isNull();
        }
    }
}
