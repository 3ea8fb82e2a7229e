package io.redislock.reactor.waiting;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LongWait;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

import static org.assertj.core.api.Assertions.assertThat;

/**
 * A server that can watch one key only: each attempt for one key makes it forget another, of which it then says that it
 * changed. Unchecked, the attempts of processes would bring forth one another.
 */
class TrackingOverflowTest {

    private static final int PROCESSES = 4;
    private static final Duration WHILE = Duration.ofSeconds(1);
    /** Unchecked, there are hundreds. */
    private static final long BOUND = 60;

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn("tracking-table-max-keys 1");

    private List<String> keys;
    private List<ReactiveRedisLocks> processes;

    @BeforeEach
    void severalProcessesWithAKeyEach() {
        keys = Stream.generate(FIXTURE::freshKey).limit(PROCESSES).toList();
        processes = Stream.generate(() -> FIXTURE.locks(builder -> builder)).limit(PROCESSES).toList();
        FIXTURE.loadScripts();
    }

    /** A process's own commands for the queue can make the server forget its key, which is not reported. */
    @Test
    @Tag("slow")
    void attemptsOfThoseWithALongScheduleStayFewAndEachHasItsLock() {
        LockOptions schedule = LocksFixture.PATIENT.retry(10, Duration.ofSeconds(3));

        assertThat(attemptsPerKeyOf(waits(schedule))).isLessThan(BOUND);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void attemptsOnTheDefaultDelayStayFewAndEachHasItsLock() {
        LockOptions schedule = LocksFixture.PATIENT.waitAtMost(LongWait.HOUR);

        assertThat(attemptsPerKeyOf(waits(schedule))).isLessThan(BOUND);
    }

    /** Here the server says nothing of what it forgets, because this connection's own commands made it forget. */
    @Test
    @Tag("slow")
    @Tag("versions")
    void keysOfOneProcessAreHadByTheirScheduleAtTheLatest() {
        LockOptions schedule = LocksFixture.PATIENT.waitAtMost(LongWait.HOUR);
        keys.forEach(key -> FIXTURE.put(key, "foreign", LongWait.HOUR));

        assertThat(attemptsPerKeyOf(keys.stream()
                .map(key -> LongWait.begin(FIXTURE.locks(), key, schedule)).toList())).isLessThan(BOUND);
    }

    /** Counts while nothing happens to the keys, then frees them, and each must be had. */
    private long attemptsPerKeyOf(List<LongWait> waits) {
        FIXTURE.resetStats();
        pass(WHILE);
        long attempts = FIXTURE.attempts() / PROCESSES;
        System.out.println("Attempts per key in " + WHILE + ": " + attempts);
        assertThat(waits).noneMatch(LongWait::isOver);

        keys.forEach(FIXTURE.redis()::del);
        waits.forEach(LongWait::endWithALock);
        return attempts;
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void looksOfHoldersStayFewAndLoseNothing() {
        List<RedisLock> held = holdAll();
        FIXTURE.resetStats();

        pass(WHILE);

        long looks = FIXTURE.calls("get") / PROCESSES;
        System.out.println("Looks per lease in " + WHILE + ": " + looks);
        assertThat(looks).isLessThan(BOUND);
        assertThat(held).allMatch(lock -> lock.state() == LockState.HELD);
        held.forEach(lock -> lock.release().block(Await.PATIENCE));
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void holdersAreToldALossAllTheSame() {
        List<RedisLock> held = holdAll();
        pass(Duration.ofMillis(500));

        keys.forEach(FIXTURE.redis()::del);

        assertThat(held).allSatisfy(lock -> assertThat(lock.lost().block(Await.PATIENCE)).isEqualTo(LockLoss.DELETED));
    }

    private List<RedisLock> holdAll() {
        return IntStream.range(0, PROCESSES)
                .mapToObj(each -> processes.get(each).acquire(keys.get(each)).block(Await.PATIENCE))
                .toList();
    }

    private List<LongWait> waits(LockOptions schedule) {
        keys.forEach(key -> FIXTURE.put(key, "foreign", LongWait.HOUR));
        return IntStream.range(0, PROCESSES)
                .mapToObj(each -> LongWait.begin(processes.get(each), keys.get(each), schedule))
                .toList();
    }

    /** At each command the server looks at its table, so there is one every few milliseconds. */
    private static void pass(Duration time) {
        long start = System.nanoTime();
        Await.until("a while has passed", () -> {
            FIXTURE.redis().ping();
            return System.nanoTime() - start > time.toNanos();
        });
    }
}
