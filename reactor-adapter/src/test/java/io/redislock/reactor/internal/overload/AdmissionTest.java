package io.redislock.reactor.internal.overload;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockListener;
import io.redislock.reactor.internal.overload.Admission.Origin;
import io.redislock.reactor.internal.overload.Admission.Slot;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class AdmissionTest {

    private boolean heapFull;
    private int readings;

    @Test
    void defaultLimitTakesTwiceAsManyCallsOnOneKey() {
        int onSeparateKeys = fill(admission(null), Slot.FIRST_OF_KEY);

        assertThat(fill(admission(null), Slot.BEHIND_ANOTHER)).isBetween(2 * onSeparateKeys - 2, 2 * onSeparateKeys);
    }

    @Test
    void defaultLimitTakesTwoJoinersOfAFlightForThreeCalls() {
        int joiners = fill(admission(null), Slot.FIRST_OF_KEY) * 2 / 3;

        assertThat(fill(admission(null), Slot.JOINER)).isBetween(joiners, joiners + 1);
    }

    @Test
    void configuredLimitCountsEveryCall() {
        assertThat(fill(admission(500), Slot.FIRST_OF_KEY)).isEqualTo(500);
        assertThat(fill(admission(500), Slot.BEHIND_ANOTHER)).isEqualTo(500);
        assertThat(fill(admission(500), Slot.JOINER)).isEqualTo(500);
    }

    @Test
    void configuredLimitIgnoresTheHeap() {
        heapFull = true;

        assertThat(fill(admission(100_000), Slot.FIRST_OF_KEY)).isEqualTo(100_000);
    }

    @Test
    void fullHeapLeavesASixteenthOfTheDefaultLimit() {
        int limit = fill(admission(null), Slot.FIRST_OF_KEY);
        heapFull = true;

        assertThat(fill(admission(null), Slot.FIRST_OF_KEY)).isEqualTo(Math.max(4096, limit / 16));
    }

    @Test
    void refusalsEndWithTheBacklogOrWithTheShortage() {
        Admission admission = admission(null);
        heapFull = true;
        fill(admission, Slot.FIRST_OF_KEY);

        admission.end(Slot.FIRST_OF_KEY);
        assertThat(fill(admission, Slot.FIRST_OF_KEY)).isOne();

        heapFull = false;
        assertThat(admission.occupy(Origin.NEW_WORK, 0, Slot.FIRST_OF_KEY)).isEqualTo(Slot.FIRST_OF_KEY);
    }

    @Test
    void fullHeapLeavesTheReserves() {
        Admission admission = admission(null);
        heapFull = true;
        fill(admission, Slot.JOINER);

        assertThat(admission.occupy(Origin.NEW_WORK, 0, Slot.FIRST_OF_KEY)).isEqualTo(Slot.OTHER_KEY);
        assertThat(admission.occupy(Origin.RUNNING_WORK, 0, Slot.FIRST_OF_KEY)).isEqualTo(Slot.RUNNING_WORK);
        assertThat(admission.occupy(Origin.QUERY, 0, Slot.FIRST_OF_KEY)).isEqualTo(Slot.QUERY);
    }

    @Test
    void heapIsReadSeldomAndOnlyForABacklog() {
        Admission admission = admission(null);
        for (int call = 0; call < 4096; call++) {
            admission.occupy(Origin.NEW_WORK, 0, Slot.FIRST_OF_KEY);
        }
        assertThat(readings).isZero();

        int calls = fill(admission, Slot.FIRST_OF_KEY);
        assertThat(readings).isBetween(1, calls / 64 + 1);
    }

    private Admission admission(@Nullable Integer maxPending) {
        return new Admission(null, maxPending, new LockListener() { }, () -> backlog -> {
            readings++;
            return heapFull;
        });
    }

    /** Returns how many calls were admitted. All but the first of a key share one key. */
    private static int fill(Admission admission, Slot slot) {
        int calls = 0;
        while (admission.occupy(Origin.NEW_WORK, slot == Slot.FIRST_OF_KEY ? 0 : calls, slot) != null) {
            calls++;
        }
        return calls;
    }
}
