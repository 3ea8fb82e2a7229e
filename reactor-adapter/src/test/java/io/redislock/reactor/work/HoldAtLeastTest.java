package io.redislock.reactor.work;

import io.redislock.LockOptions;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** A lock that others do not get before its time, however soon it is released; in virtual time. */
class HoldAtLeastTest {

    private static final Duration SECOND = Duration.ofSeconds(1);
    private static final Duration NANO = Duration.ofNanos(1);
    private static final LockOptions THIRTY_SECONDS = LockOptions.defaults().expiry(Duration.ofSeconds(30));

    private final VirtualLocks virtual = new VirtualLocks();
    private final List<Object> signals = new ArrayList<>();

    @AfterEach
    void realTime() {
        virtual.close();
    }

    @Test
    void keyIsLeftForTheRestWhichMayBeLongerThanTheExpiry() {
        work(THIRTY_SECONDS.holdAtLeast(Duration.ofMinutes(10)), SECOND).subscribe(signals::add);

        virtual.pass(SECOND);
        assertThat(signals).as("nothing waits for the rest").containsExactly("done");
        virtual.pass(Duration.ofMinutes(10).minus(SECOND).minus(NANO));
        assertThat(virtual.store.value("key")).isPresent();
        virtual.pass(NANO);

        assertThat(virtual.store.value("key")).isEmpty();
    }

    @Test
    void keyIsLeftForTheRestWhichMayBeShorterThanTheExpiry() {
        work(THIRTY_SECONDS.holdAtLeast(Duration.ofSeconds(5)), SECOND).subscribe();

        virtual.pass(Duration.ofSeconds(5).minus(NANO));
        assertThat(virtual.store.value("key")).isPresent();
        virtual.pass(NANO);

        assertThat(virtual.store.value("key")).isEmpty();
    }

    @Test
    void waiterGetsTheLockWhenTheRestIsOver() {
        work(THIRTY_SECONDS.holdAtLeast(Duration.ofSeconds(5)), SECOND).subscribe();
        virtual.locks.acquire("key").subscribe(signals::add);

        virtual.pass(Duration.ofSeconds(5).minus(NANO));
        assertThat(signals).isEmpty();
        virtual.pass(SECOND);

        assertThat(signals).hasSize(1);
    }

    @Test
    void keyIsDeletedAfterWorkThatTookLonger() {
        work(THIRTY_SECONDS.holdAtLeast(SECOND), Duration.ofSeconds(2)).subscribe();

        virtual.pass(Duration.ofSeconds(2));

        assertThat(virtual.store.value("key")).isEmpty();
    }

    @Test
    void cancelledWorkKeepsOthersOutToo() {
        Disposable work = work(THIRTY_SECONDS.holdAtLeast(Duration.ofSeconds(5)), Duration.ofHours(1)).subscribe();
        virtual.pass(SECOND);

        work.dispose();

        virtual.pass(Duration.ofSeconds(3));
        assertThat(virtual.store.value("key")).isPresent();
        virtual.pass(SECOND);
        assertThat(virtual.store.value("key")).isEmpty();
    }

    /** No work ran, so there is nothing that others must not repeat. */
    @Test
    void lockThatNobodyGotIsDeletedAtOnce() {
        virtual.store.latency(SECOND);
        Disposable work = work(THIRTY_SECONDS.holdAtLeast(Duration.ofMinutes(10)), SECOND).subscribe();
        assertThat(virtual.store.value("key")).isPresent();

        work.dispose();
        virtual.pass(SECOND);

        assertThat(virtual.store.value("key")).isEmpty();
    }

    private Mono<String> work(LockOptions options, Duration duration) {
        return virtual.locks.withLock("key", options, lock -> Mono.delay(duration).thenReturn("done"));
    }
}
