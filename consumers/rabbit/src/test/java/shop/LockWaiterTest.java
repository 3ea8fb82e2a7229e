package shop;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.LockNotAcquiredException;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.BlockingLocks;
import io.redislock.test.InMemoryLocks;
import java.time.Duration;
import java.time.Instant;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.context.ApplicationListener;
import org.springframework.context.event.ContextClosedEvent;
import org.springframework.context.support.GenericApplicationContext;
import reactor.core.publisher.Mono;

/** What ends the wait of a listener. A wait that does not end fails its test by the timeout. */
@Timeout(30)
class LockWaiterTest {

    private static final String KEY = "account:7";
    private static final Duration LONG_WAIT = Duration.ofMinutes(5);

    private final InMemoryLocks locks = new InMemoryLocks();
    private final GenericApplicationContext context = new GenericApplicationContext();
    private final LockWaiter waiter = new LockWaiter(locks, context);
    private final AtomicInteger runs = new AtomicInteger();

    enum Work { REACTIVE, BLOCKING }

    @BeforeEach
    void startContext() {
        context.refresh();
    }

    @AfterEach
    void closeContextAndLocks() {
        context.close();
        locks.close().block();
    }

    @ParameterizedTest
    @EnumSource
    void waitEndsWhenItsTimeIsOver(Work kind) {
        Duration maxWait = Duration.ofMillis(1500);
        Instant deadline = Instant.now().plus(maxWait);
        locks.makeUnavailable();

        assertThatThrownBy(() -> run(kind, maxWait, work())).isInstanceOf(LockUnavailableException.class);

        assertThat(Instant.now()).isAfter(deadline);
        assertThat(runs).hasValue(0);
    }

    @ParameterizedTest
    @EnumSource
    void waitForABusyLockOutlastsAnAttemptAndEndsWhenTheContextBeginsToClose(Work kind) {
        locks.makeBusy(KEY);
        var waiting = CompletableFuture.runAsync(() -> run(kind, LONG_WAIT, work()));
        assertThatThrownBy(() -> waiting.get(4, TimeUnit.SECONDS)).isInstanceOf(TimeoutException.class);
        // This event is the first step of closing, so the context gets no further until the wait has ended.
        context.addApplicationListener((ApplicationListener<ContextClosedEvent>) event ->
                waiting.copy().completeOnTimeout(null, 20, TimeUnit.SECONDS).exceptionally(failure -> null).join());

        context.close();

        assertThatThrownBy(() -> waiting.getNow(null)).hasCauseInstanceOf(LockNotAcquiredException.class);
        assertThat(runs).hasValue(0);
    }

    @ParameterizedTest
    @EnumSource
    void workThatHasBegunIsNotRepeatedWhenAnotherLockInsideItIsBusy(Work kind) {
        locks.makeBusy("other");
        Mono<Void> inner = locks.withLock("other", locks.defaults().noWait(), lock -> Mono.empty());

        assertThatThrownBy(() -> run(kind, LONG_WAIT, work().then(inner)))
                .isInstanceOf(LockNotAcquiredException.class);

        assertThat(runs).hasValue(1);
    }

    @Test
    void blockingWorkRunsOnTheListenersThreadAfterARetry() {
        var thread = new AtomicReference<Thread>();
        locks.makeUnavailable();

        waiter.run(LONG_WAIT, options -> {
            if (runs.incrementAndGet() == 2) {
                locks.makeAvailable();
            }
            BlockingLocks.of(locks).runWithLock(KEY, options, lock -> thread.set(Thread.currentThread()));
        });

        assertThat(runs).hasValue(2);
        assertThat(thread).hasValue(Thread.currentThread());
    }

    private void run(Work kind, Duration maxWait, Mono<Void> work) {
        waiter.run(maxWait, switch (kind) {
            case REACTIVE -> options -> locks.withLock(KEY, options, lock -> work).block();
            case BLOCKING -> options -> BlockingLocks.of(locks).runWithLock(KEY, options, lock -> work.block());
        });
    }

    private Mono<Void> work() {
        return Mono.fromRunnable(runs::incrementAndGet);
    }
}
