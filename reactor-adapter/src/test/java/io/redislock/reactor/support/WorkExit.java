package io.redislock.reactor.support;

import io.redislock.testsupport.Await;
import java.util.function.Supplier;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.test.StepVerifier;

/** How work ends, and what its subscriber does for it. */
public enum WorkExit {
    COMPLETION {
        @Override
        public void run(Mono<?> call, Supplier<Boolean> working) {
            call.block(Await.PATIENCE);
        }

        @Override
        public Mono<String> end() {
            return Mono.just("worked");
        }
    },
    ERROR {
        @Override
        public void run(Mono<?> call, Supplier<Boolean> working) {
            StepVerifier.create(call).expectErrorMessage("failed").verify(Await.PATIENCE);
        }

        @Override
        public Mono<String> end() {
            return Mono.error(new IllegalStateException("failed"));
        }
    },
    CANCELLATION {
        @Override
        public void run(Mono<?> call, Supplier<Boolean> working) {
            Disposable running = call.subscribe();
            Await.until("it works", working::get);
            running.dispose();
        }

        @Override
        public Mono<String> end() {
            return Mono.never();
        }
    };

    /** Subscribes, and waits for the exit. */
    public abstract void run(Mono<?> call, Supplier<Boolean> working);

    /** What the work ends with. */
    public abstract Mono<String> end();
}
