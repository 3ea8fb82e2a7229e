package io.redislock.reactor.internal.holding;

import io.redislock.LockState;
import io.redislock.reactor.internal.store.OwnedKey;
import io.redislock.reactor.internal.time.Durations;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * The last step of closing, for the keys that {@link UnstoppableWork} has not released. A release would let another
 * holder run beside that work, and a whole lease would outlast the wait of a restarted instance. So each key stays for
 * a few seconds, in which the process can exit.
 */
public final class KeysLeftAtClose {

    /** It is half of the default wait. */
    private static final Duration LEFT = Duration.ofSeconds(5);
    /** It is short, because it comes on top of the close timeout. */
    private static final Duration TIMEOUT = Duration.ofSeconds(1);

    private volatile List<HeldLease> candidates = List.of();

    /** Call this just before closing ends the leases, which the table then forgets. */
    public void record(Stream<HeldLease> held) {
        candidates = held.filter(lease -> lease.holders().hasUsingWhen()).toList();
    }

    /** Never fails. It has its own timer, because the store's does not count the wait for an in-flight slot. */
    public Mono<Void> shorten(TimeSource time) {
        return Flux.defer(() -> Flux.fromIterable(candidates))
                .filter(closed -> closed.lease().state() != LockState.RELEASED && !closed.holders().isWorkRunning())
                .flatMap(KeysLeftAtClose::shortenKey, Integer.MAX_VALUE).then().or(time.delay(TIMEOUT).then());
    }

    private static Mono<Void> shortenKey(HeldLease closed) {
        UnstoppableWork.reportIfItOutlivesClosing(closed);
        OwnedKey owned = closed.ownedKey();
        LeaseServices leases = closed.leases();
        Duration left = Durations.max(LEFT, closed.time().keyLifetimeAfterRelease());
        // The new expiry counts from the command's arrival, so without a margin it could lengthen the key.
        if (closed.lease().validity().remaining(leases.clock).compareTo(left.plus(TIMEOUT)) <= 0
                || leases.store.unreachable(owned.key(), TIMEOUT) != null) {
            return Mono.empty();
        }
        return leases.batcher.releaseOrExpireAfter(owned.key(), owned.value(), left, TIMEOUT)
                .contextWrite(closed.context()).then().onErrorComplete();
    }
}
