package io.redislock.reactor.internal.flight;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.reactor.internal.time.TimeSource;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

class FlightCallerTest {

    @Test
    void callerThatEndsWhileItJoinsFreesItsPlaceOnce() {
        ValueLookupAndComputation<String> loader = new ValueLookupAndComputation<>("key", LockOptions.defaults(),
                Mono.empty(), lock -> Mono.empty(), this);
        FlightCaller<String> caller =
                new FlightCaller<>(new SingleFlightRegistry(this, TimeSource.SYSTEM, null, null, null), loader,
                        () -> false, null);
        AtomicInteger freed = new AtomicInteger();

        caller.disposeWaitResources();
        caller.startWaitTimer(freed::incrementAndGet, waited -> { });

        assertThat(freed).hasValue(1);
    }
}
