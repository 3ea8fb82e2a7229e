package io.redislock.reactor.internal.queue;

import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.ProcessQueueStore;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.reactor.support.ReactorTimers;
import io.redislock.reactor.support.VirtualTime;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;
import reactor.test.scheduler.VirtualTimeScheduler;

import static org.assertj.core.api.Assertions.assertThat;

/** When a process queues again after its queue commands have failed, in virtual time. */
class QueueBackoffTest {

    private static final Duration STEP = Duration.ofMillis(10);

    private final VirtualTimeScheduler time = VirtualTime.install();
    private StoreFailure failure;
    private int commands;
    private final ProcessQueueStore queue = answering(ProcessQueueStore.class, () -> {
        commands++;
        return failure == null ? Mono.just(true) : Mono.error(failure);
    });
    private final CrossProcessQueueManager queues = new CrossProcessQueueManager(
            answering(LockStore.class, () -> queue), null, new ReactorTimers(() -> time.now(TimeUnit.NANOSECONDS)));

    @AfterEach
    void realTime() {
        VirtualTimeScheduler.reset();
    }

    @ParameterizedTest(name = "for {0} ms")
    @ValueSource(ints = {100, 2_600, 8_000, 60_000})
    void queueIsUsedOnePauseAfterAnOutageOfAnyLength(int millis) {
        failFor("ERR max requests limit exceeded", Duration.ofMillis(millis));
        failure = null;

        useQueueFor(ProcessQueueStore.KEY_LIFETIME.plus(STEP));

        assertThat(queues.isQueueAvailable("key")).isTrue();
    }

    @Test
    void deniedQueueIsProbedLessAndLessOften() {
        failFor("NOPERM No permissions to access a key", Duration.ofMinutes(1));

        assertThat(commands).isBetween(3, 5);
    }

    @Test
    void denialIsLoggedOnceAndAnOutageIsNot() {
        try (LoggedLines log = new LoggedLines()) {
            failFor("LOADING Redis is loading the dataset in memory", Duration.ofMinutes(1));
            assertThat(log.with("not fair")).isEmpty();

            failFor("NOPERM No permissions to access a key", Duration.ofMinutes(1));

            assertThat(log.with("not fair")).singleElement().asString().contains("WARN", "NOPERM");
        }
    }

    private void failFor(String reply, Duration duration) {
        failure = StoreFailure.withoutEffect(reply, RedisErrorKind.toException(reply));
        queues.backOffFromQueueing(failure);
        useQueueFor(duration);
    }

    private void useQueueFor(Duration duration) {
        for (long step = 0; step < duration.dividedBy(STEP); step++) {
            queues.isQueueAvailable("key");
            time.advanceTimeBy(STEP);
        }
    }

    private static <T> T answering(Class<T> type, Supplier<?> answer) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type},
                (proxy, method, arguments) -> answer.get()));
    }
}
