package io.redislock.reactor.internal.thread;

import static io.redislock.reactor.internal.thread.TaskObserver.Activity.COMPUTING;
import static io.redislock.reactor.internal.thread.TaskObserver.Activity.STUCK_RUNNABLE;
import static io.redislock.reactor.internal.thread.TaskObserver.Activity.STUCK_WAITING;
import static io.redislock.reactor.internal.thread.TaskObserver.Activity.UNDECIDED;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.internal.thread.TaskObserver.Activity;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class TaskObserverTest {

    private static final Duration INTERVAL = Duration.ofMillis(25);

    private Thread.State state = Thread.State.RUNNABLE;
    private boolean inJava = true;
    private long cpuNanos = Duration.ofHours(1).toNanos();
    private final Thread thread = new Thread() {
        @Override
        public State getState() {
            return state;
        }
    };
    private final TaskObserver observer = new TaskObserver(any -> inJava ? cpuNanos : ThreadProbe.UNKNOWN, INTERVAL);

    @BeforeEach
    void startATask() {
        observer.reset(thread);
    }

    @Test
    void aPreemptedTaskComputes() {
        assertThat(checks(10, 1)).containsOnly(COMPUTING);
        assertThat(observer.wouldStallLoop()).isFalse();
    }

    @Test
    void aTaskThatSpinsIsStuck() {
        assertThat(checks(4, 25)).containsExactly(COMPUTING, STUCK_RUNNABLE, STUCK_RUNNABLE, STUCK_RUNNABLE);
        assertThat(observer.wouldStallLoop()).isFalse();
        checks(1, 25);
        assertThat(observer.wouldStallLoop()).isTrue();
    }

    @Test
    void aTaskThatNeverGetsOnIsStuckInTheEnd() {
        assertThat(checks(11, 0)).endsWith(COMPUTING, STUCK_RUNNABLE);
    }

    @ParameterizedTest
    @CsvSource({"RUNNABLE, UNDECIDED, STUCK_RUNNABLE", "BLOCKED, UNDECIDED, STUCK_WAITING",
        "WAITING, STUCK_WAITING, STUCK_WAITING", "TIMED_WAITING, STUCK_WAITING, STUCK_WAITING"})
    void aTaskThatBlocksIsStuck(Thread.State blocked, Activity first, Activity later) {
        state = blocked;
        inJava = blocked != Thread.State.RUNNABLE;

        assertThat(checks(3, 0)).containsExactly(first, later, later);
        assertThat(observer.wouldStallLoop()).isFalse();
        checks(1, 0);
        assertThat(observer.wouldStallLoop()).isTrue();
    }

    @Test
    void aTaskThatReturnsFromASocketIsNotChargedForEarlierTasks() {
        inJava = false;
        checks(2, 0);
        inJava = true;

        assertThat(checks(2, 1)).containsOnly(COMPUTING);
    }

    @Test
    void anIdleThreadIsNotStuck() {
        state = Thread.State.TIMED_WAITING;
        assertThat(checks(5, 0)).containsOnly(STUCK_WAITING);

        observer.reset(null);

        assertThat(checks(5, 0)).containsOnly(UNDECIDED);
        assertThat(observer.wouldStallLoop()).isFalse();
    }

    @Test
    void everyEndlessTaskGetsStuckAndLeavesNothingToTheNext() {
        Random random = new Random(1);
        List<Thread.State> states = List.of(Thread.State.RUNNABLE, Thread.State.BLOCKED, Thread.State.WAITING);
        for (int task = 0; task < 1_000; task++) {
            state = Thread.State.RUNNABLE;
            inJava = true;
            observer.reset(thread);
            assertThat(checks(1, 25)).containsOnly(COMPUTING);
            assertThat(observer.wouldStallLoop()).isFalse();
            for (int check = 1; check < 10; check++) {
                state = states.get(random.nextInt(states.size()));
                inJava = random.nextBoolean();
                checks(1, random.nextInt(4));
            }
            assertThat(checks(3, 0)).isSubsetOf(STUCK_RUNNABLE, STUCK_WAITING);
        }
    }

    private List<Activity> checks(int count, int cpuMillisBeforeEach) {
        return Stream.generate(() -> {
            cpuNanos += cpuMillisBeforeEach * 1_000_000L;
            return observer.check();
        }).limit(count).toList();
    }
}
