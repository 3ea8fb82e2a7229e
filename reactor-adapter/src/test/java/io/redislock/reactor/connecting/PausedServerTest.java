package io.redislock.reactor.connecting;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.TimeoutOptions;
import io.lettuce.core.protocol.CommandType;
import io.lettuce.core.protocol.RedisCommand;
import io.redislock.LockLoss;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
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
    @Tag("slow")
    @Tag("versions")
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
        FaultProxy proxy = FIXTURE.proxy();
        ShortTimeoutInSilence timeouts = new ShortTimeoutInSilence();
        RedisClient client = FIXTURE.client(proxy.uri(), ClientOptions.builder()
                .timeoutOptions(TimeoutOptions.builder().timeoutSource(timeouts).build()).build());
        ReactiveRedisLocks locks = FIXTURE.locks(client, builder -> builder);
        LockOptions options = LocksFixture.PATIENT.commandTimeout(Duration.ofSeconds(3)).retry(1, Duration.ofHours(1));
        FIXTURE.put(key, "another", Duration.ofHours(1));
        CompletableFuture<List<Throwable>> told = Flux.range(0, 100)
                .flatMap(i -> locks.acquire(key, options).<Throwable>then(Mono.empty()).onErrorResume(Mono::just), 100)
                .collectList().toFuture();
        LocksFixture.settle(locks, key);

        // Unlike a signal, this silences the server and still lets its notification wake the first waiter.
        proxy.delayRequests(Duration.ofHours(1));
        timeouts.silent = true;
        FIXTURE.redis().del(key);

        List<Throwable> failures = Mono.fromFuture(told).block(Await.PATIENCE);
        assertThat(failures).hasSize(100).hasOnlyElementsOfType(LockUnavailableException.class);
        assertThat(timeouts.attemptsInSilence).as("as many as fit into one command timeout, not one for each caller")
                .hasValueBetween(1, 19);
    }

    /** Gives the commands that arrange a test all the time they need. */
    private static final class ShortTimeoutInSilence extends TimeoutOptions.TimeoutSource {

        final AtomicInteger attemptsInSilence = new AtomicInteger();
        volatile boolean silent;

        @Override
        public long getTimeout(RedisCommand<?, ?, ?> command) {
            if (!silent) {
                return Await.PATIENCE.toMillis();
            }
            if (command.getType() == CommandType.PTTL) {
                attemptsInSilence.incrementAndGet();
            }
            return 300;
        }
    }
}
