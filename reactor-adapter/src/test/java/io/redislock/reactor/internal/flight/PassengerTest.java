package io.redislock.reactor.internal.flight;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.internal.time.Time;
import io.redislock.reactor.support.VirtualLocks;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

class PassengerTest {

    @Test
    void callerThatEndsWhileItJoinsFreesItsPlaceOnce() {
        try (VirtualLocks virtual = new VirtualLocks()) {
            SingleFlight<String> call =
                    SingleFlight.of(virtual.locks, "key", virtual.locks.defaults(), Mono.empty(), lock -> Mono.empty());
            Passenger<String> caller =
                    new Passenger<>(new Flights(this, Time.SYSTEM, null, null, null), call, false, null);
            AtomicInteger freed = new AtomicInteger();

            caller.cancelled();
            caller.await(freed::incrementAndGet, waited -> { });

            assertThat(freed).hasValue(1);
        }
    }
}
