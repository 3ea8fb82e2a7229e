package io.redislock.benchmarks.overload;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** Calls whose work lasts until it is told to end. Keys and bookkeeping are allocated first, to stay unmeasured. */
final class Holders {

    private static final int IN_FLIGHT = 256;

    private final List<Holder> all;

    Holders(String prefix, int count) {
        all = IntStream.range(0, count).mapToObj(i -> new Holder(prefix + i)).toList();
    }

    /** Returns when each call has begun its work, or has failed. */
    void acquire(RenewedLocks locks) {
        Flux.fromIterable(all).flatMap(holder -> holder.acquire(locks), IN_FLIGHT).blockLast();
    }

    /** Ends the work, and returns how many calls did not succeed. */
    long release() {
        return Flux.fromIterable(all).flatMap(Holder::release, IN_FLIGHT).filter(kept -> !kept).count()
                .blockOptional().orElseThrow();
    }

    private static final class Holder {

        private final String key;
        private final CompletableFuture<Boolean> begun = new CompletableFuture<>();
        private final CompletableFuture<Boolean> kept = new CompletableFuture<>();
        private final Sinks.Empty<Void> end = Sinks.unsafe().empty();
        private final Mono<Void> work = end.asMono().doFirst(() -> begun.complete(true));

        Holder(String key) {
            this.key = key;
        }

        Mono<Boolean> acquire(RenewedLocks locks) {
            locks.withLock(key, work).subscribe(null, failure -> {
                kept.complete(false);
                begun.complete(false);
            }, () -> kept.complete(true));
            return Mono.fromFuture(begun);
        }

        Mono<Boolean> release() {
            end.tryEmitEmpty();
            return Mono.fromFuture(kept);
        }
    }
}
