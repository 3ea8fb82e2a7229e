package io.redislock.spring.boot.audit;

import io.redislock.spring.boot.Locked;
import reactor.core.publisher.Mono;

/** A base class from a library, one of whose constructors needs an optional dependency. */
public class OptionalDependencyBase {

    public OptionalDependencyBase() {
    }

    public OptionalDependencyBase(Missing dependency) {
    }

    public interface Missing {
    }

    public static class Bean extends OptionalDependencyBase {

        @Locked("'job'")
        public Mono<Void> run() {
            return Mono.empty();
        }
    }
}
