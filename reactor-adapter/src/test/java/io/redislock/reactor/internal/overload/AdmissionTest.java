package io.redislock.reactor.internal.overload;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockListener;
import io.redislock.reactor.internal.overload.Admission.Origin;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class AdmissionTest {

    @Test
    void defaultLimitTakesTwiceAsManyCallsOnOneKey() {
        int onSeparateKeys = admitted(null, false);

        assertThat(admitted(null, true)).isBetween(2 * onSeparateKeys - 2, 2 * onSeparateKeys);
    }

    @Test
    void configuredLimitCountsEveryCall() {
        assertThat(admitted(500, false)).isEqualTo(500);
        assertThat(admitted(500, true)).isEqualTo(500);
    }

    private static int admitted(@Nullable Integer maxPending, boolean oneKey) {
        Admission admission = new Admission(null, maxPending, new LockListener() { });
        int calls = 0;
        while (admission.occupy(Origin.NEW_WORK, oneKey ? calls : 0) != null) {
            calls++;
        }
        return calls;
    }
}
