package io.redislock.reactor.internal.operator;

import java.util.function.Function;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * A step that is started once, with an outcome for all subscribers. Each one first subscribes to the outcome and then
 * starts the step. So an outcome that comes quickly still arrives on the thread that produces it, and not on the
 * subscribing thread.
 */
public final class SubscribedFirst<T> extends Mono<T> {

    /**
     * @param outcome replays what it has emitted
     * @param start starts the step; does nothing if it was started before
     */
    public record Step<T>(Mono<T> outcome, Runnable start) {

        /** A step with nothing left to do. */
        public static <T> Step<T> of(T outcome) {
            return new Step<>(Mono.just(outcome), () -> { });
        }
    }

    private final Function<? super ContextView, Step<T>> steps;

    public SubscribedFirst(Function<? super ContextView, Step<T>> steps) {
        this.steps = steps;
    }

    @Override
    public void subscribe(CoreSubscriber<? super T> actual) {
        Step<T> step = steps.apply(actual.currentContext());
        step.outcome().subscribe(actual);
        step.start().run();
    }
}
