package io.redislock.reactor.internal.thread;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The other thread runs nothing until a test lets it. */
class RefusalsTest {

    private final List<Runnable> postponed = new ArrayList<>();
    private boolean overloaded;
    private long nanos;
    private int delivered;
    private final Refusals refusals = new Refusals(postponed::add, () -> overloaded, () -> nanos);

    @BeforeEach
    void beginStreak() {
        refuse(Refusals.STREAK);
        assertThat(postponed).isEmpty();
        delivered = 0;
    }

    @Test
    void gapEndsTheStreak() {
        nanos += Refusals.GAP_THAT_ENDS_STREAK_NANOS;

        refuse(Refusals.STREAK + 1);

        assertThat(postponed).hasSize(1);
    }

    @Test
    void threadThatHasSatOutAPostponementBeginsANewStreak() {
        refuse(1);
        nanos += LibraryThreads.POSTPONEMENT.toNanos();
        postponed.clear(); // Another thread delivers it.

        refuse(Refusals.STREAK + 1);

        assertThat(postponed).hasSize(1);
    }

    @Test
    void eachBlockedCallerHasItsOwnStreak() {
        Object caller = new Object();

        for (int call = 0; call <= Refusals.STREAK; call++) {
            refusals.deliver(() -> delivered++, () -> caller);
        }

        assertThat(delivered).isEqualTo(Refusals.STREAK);
    }

    @Test
    void mostOfASurgeGoesToItsCallersDirectly() {
        refuse(Refusals.MAX_WAITING);
        assertThat(delivered).isZero();

        refuse(100 * Refusals.SAMPLE_INTERVAL);

        assertThat(postponed).hasSize(Refusals.MAX_WAITING + 100);
        postponed.forEach(Runnable::run);
        assertThat(delivered).isEqualTo(Refusals.MAX_WAITING + 100 * Refusals.SAMPLE_INTERVAL);
    }

    @Test
    void deliveredRefusalsMakeRoomForOthers() {
        refuse(Refusals.MAX_WAITING);
        postponed.forEach(Runnable::run);
        postponed.clear();
        nanos += Refusals.SLICE_NANOS;
        refuse(Refusals.STREAK);

        refuse(Refusals.MAX_WAITING);

        assertThat(postponed).hasSize(Refusals.MAX_WAITING);
    }

    @Test
    void soleBatchGoesOnForASliceAfterItsPostponement() {
        refuse(1);
        postponed.remove(0).run();

        refuse(1000);
        assertThat(postponed).isEmpty();

        nanos += Refusals.SLICE_NANOS;
        refuse(1);
        assertThat(postponed).hasSize(1);
    }

    @Test
    void batchGetsNoSliceWhileAnotherWaits() {
        refuse(2);
        postponed.remove(0).run();

        refuse(1);

        assertThat(postponed).hasSize(2);
    }

    @Test
    void overloadedProcessPostponesOnlyASample() {
        overloaded = true;

        refuse(3 * Refusals.SAMPLE_INTERVAL_IN_OVERLOAD);

        assertThat(postponed).hasSize(3);
    }

    private void refuse(int calls) {
        for (int call = 0; call < calls; call++) {
            refusals.deliver(() -> delivered++, () -> null);
        }
    }
}
