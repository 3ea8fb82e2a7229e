package io.redislock.reactor.connecting;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.TimeoutOptions;
import io.redislock.LockLoss;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

/**
 * A server that is stopped by a signal accepts and does not answer. Leases end all the same; that they do so on time is
 * shown by {@link LeaseEndTest} and {@link RenewalTest}.
 */
class PausedServerTest {

    private static final Duration EXPIRY = Duration.ofSeconds(2);
    /** 2 s less 1 % and 2 ms. */
    private static final Duration VALID = Duration.ofMillis(1_978);

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn();

    private final String key = FIXTURE.freshKey();

    @Test
    void renewedLeaseIsLostAtItsDeadlineWithoutTheServerAndItsWorkIsCancelled() {
        AtomicBoolean cancelled = new AtomicBoolean();
        long start = System.nanoTime();
        CompletableFuture<RedisLock> working = new CompletableFuture<>();
        CompletableFuture<Object> result = FIXTURE.locks()
                .withLock(key, LocksFixture.IMPATIENT.expiry(EXPIRY).autoRenew(Duration.ofMinutes(1)),
                        lock -> Mono.fromRunnable(() -> working.complete(lock)).then(Mono.never())
                                .doOnCancel(() -> cancelled.set(true)))
                .retryWhen(LocksFixture.IF_UNAVAILABLE).toFuture();
        RedisLock lock = Mono.fromFuture(working).block(Await.PATIENCE);
        FIXTURE.server().pause();

        LockLostException lost = catchThrowableOfType(LockLostException.class,
                () -> Mono.fromFuture(result).block(Await.PATIENCE));

        assertThat(lost.reason()).isEqualTo(LockLoss.EXPIRED);
        assertThat(Duration.ofNanos(System.nanoTime() - start)).isGreaterThanOrEqualTo(VALID);
        assertThat(lock.isAcquired()).isFalse();
        assertThat(cancelled).isTrue();
        FIXTURE.server().resume();
        Await.until("the key is gone", () -> !FIXTURE.exists(key));
    }

    @Test
    @Tag("slow")
    void silenceIsToldToAllAtOnceAlsoWhenTheTimeoutOfTheClientIsShorter() {
        RedisClient client = FIXTURE.client(FIXTURE.server().uri(), ClientOptions.builder()
                .timeoutOptions(TimeoutOptions.enabled(Duration.ofMillis(300))).build());
        ReactiveRedisLocks locks = FIXTURE.locks(client, builder -> builder);
        Duration life = Duration.ofSeconds(1);
        LockOptions options = LocksFixture.IMPATIENT.retry(1, Duration.ofHours(1));
        CompletableFuture<List<Throwable>> told;
        long put;
        do { // until the server is paused before the key expires
            FIXTURE.server().resume();
            String key = FIXTURE.freshKey();
            put = System.nanoTime();
            FIXTURE.put(key, "another", life);
            told = Flux.range(0, 100)
                    .flatMap(i -> locks.acquire(key, options).<Throwable>then(Mono.empty())
                            .onErrorResume(Mono::just), 100)
                    .collectList().toFuture();
            LocksFixture.awaitAnswer(locks, key);
            FIXTURE.server().pause();
        } while (System.nanoTime() - put > life.toNanos());

        List<Throwable> failures = Mono.fromFuture(told).block(Await.PATIENCE); // one by one it takes 40 s

        assertThat(failures).hasSize(100).hasOnlyElementsOfType(LockUnavailableException.class);
    }
}
