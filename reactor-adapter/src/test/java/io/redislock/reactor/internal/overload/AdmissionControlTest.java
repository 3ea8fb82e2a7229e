package io.redislock.reactor.internal.overload;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockListener;
import io.redislock.reactor.internal.overload.AdmissionControl.CallOrigin;
import io.redislock.reactor.internal.overload.AdmissionControl.PendingCallCategory;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class AdmissionControlTest {

    private boolean heapFull;
    private int readings;

    @Test
    void defaultLimitTakesTwiceAsManyCallsOnOneKey() {
        int onSeparateKeys = fill(admission(null), PendingCallCategory.FIRST_OF_KEY);

        assertThat(fill(admission(null), PendingCallCategory.BEHIND_ANOTHER))
                .isBetween(2 * onSeparateKeys - 2, 2 * onSeparateKeys);
    }

    @Test
    void defaultLimitTakesTwoJoinersOfAFlightForThreeCalls() {
        int joiners = fill(admission(null), PendingCallCategory.FIRST_OF_KEY) * 2 / 3;

        assertThat(fill(admission(null), PendingCallCategory.FLIGHT_JOINER)).isBetween(joiners, joiners + 1);
    }

    @Test
    void configuredLimitCountsEveryCall() {
        assertThat(fill(admission(500), PendingCallCategory.FIRST_OF_KEY)).isEqualTo(500);
        assertThat(fill(admission(500), PendingCallCategory.BEHIND_ANOTHER)).isEqualTo(500);
        assertThat(fill(admission(500), PendingCallCategory.FLIGHT_JOINER)).isEqualTo(500);
    }

    @Test
    void configuredLimitIgnoresTheHeap() {
        heapFull = true;

        assertThat(fill(admission(100_000), PendingCallCategory.FIRST_OF_KEY)).isEqualTo(100_000);
    }

    @Test
    void fullHeapLeavesASixteenthOfTheDefaultLimit() {
        int limit = fill(admission(null), PendingCallCategory.FIRST_OF_KEY);
        heapFull = true;

        assertThat(fill(admission(null), PendingCallCategory.FIRST_OF_KEY)).isEqualTo(Math.max(4096, limit / 16));
    }

    @Test
    void refusalsEndWithTheBacklogOrWithTheShortage() {
        AdmissionControl admission = admission(null);
        heapFull = true;
        fill(admission, PendingCallCategory.FIRST_OF_KEY);

        admission.releaseSlot(PendingCallCategory.FIRST_OF_KEY);
        assertThat(fill(admission, PendingCallCategory.FIRST_OF_KEY)).isOne();

        heapFull = false;
        assertThat(admission.tryOccupySlot(CallOrigin.NEW_WORK, 0, PendingCallCategory.FIRST_OF_KEY))
                .isEqualTo(PendingCallCategory.FIRST_OF_KEY);
    }

    @Test
    void fullHeapLeavesTheReserves() {
        AdmissionControl admission = admission(null);
        heapFull = true;
        fill(admission, PendingCallCategory.FLIGHT_JOINER);

        assertThat(admission.tryOccupySlot(CallOrigin.NEW_WORK, 0, PendingCallCategory.FIRST_OF_KEY))
                .isEqualTo(PendingCallCategory.OTHER_KEY);
        assertThat(admission.tryOccupySlot(CallOrigin.RUNNING_WORK, 0, PendingCallCategory.FIRST_OF_KEY))
                .isEqualTo(PendingCallCategory.RUNNING_WORK);
        assertThat(admission.tryOccupySlot(CallOrigin.QUERY, 0, PendingCallCategory.FIRST_OF_KEY))
                .isEqualTo(PendingCallCategory.QUERY);
    }

    @Test
    void heapIsReadSeldomAndOnlyForABacklog() {
        AdmissionControl admission = admission(null);
        for (int call = 0; call < 4096; call++) {
            admission.tryOccupySlot(CallOrigin.NEW_WORK, 0, PendingCallCategory.FIRST_OF_KEY);
        }
        assertThat(readings).isZero();

        int calls = fill(admission, PendingCallCategory.FIRST_OF_KEY);
        assertThat(readings).isBetween(1, calls / 64 + 1);
    }

    private AdmissionControl admission(@Nullable Integer maxPending) {
        return new AdmissionControl(null, maxPending, new LockListener() { }, () -> backlog -> {
            readings++;
            return heapFull;
        });
    }

    /** Returns how many calls were admitted. All but the first of a key share one key. */
    private static int fill(AdmissionControl admission, PendingCallCategory slot) {
        int calls = 0;
        while (admission.tryOccupySlot(CallOrigin.NEW_WORK, slot == PendingCallCategory.FIRST_OF_KEY ? 0
                : calls, slot) != null) {
            calls++;
        }
        return calls;
    }
}
