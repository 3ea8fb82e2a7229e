package io.redislock.reactor.internal.flight;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.reactor.internal.time.Time;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

class PassengerTest {

    @Test
    void callerThatEndsWhileItJoinsFreesItsPlaceOnce() {
        Loader<String> loader = new Loader<>("key", LockOptions.defaults(), Mono.empty(), lock -> Mono.empty(), this);
        Passenger<String> caller =
                new Passenger<>(new Flights(this, Time.SYSTEM, null, null, null), loader, false, null);
        AtomicInteger freed = new AtomicInteger();

        caller.cancelled();
        caller.await(freed::incrementAndGet, waited -> { });

        assertThat(freed).hasValue(1);
    }
}
