package io.redislock.spring.boot.internal.jobs;

import io.redislock.reactor.internal.thread.ChainedSubscriber;
import java.time.Duration;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Flux;
import reactor.core.publisher.FluxOperator;
import reactor.core.publisher.Mono;

import static io.redislock.spring.boot.internal.Findings.LOG;

/**
 * Lets a running job finish during the drain, whatever the scope of its bean. Spring cancels a singleton's runs after
 * it has stopped all beans, but those of other beans as soon as the context begins to close. This operator delays that
 * early cancel until all beans have stopped.
 */
final class CancelAfterDrain extends FluxOperator<Object, Object> {

    private static final Duration CHECK_INTERVAL = Duration.ofMillis(50);

    private final JobEnvironment environment;

    CancelAfterDrain(Flux<Object> run, JobEnvironment environment) {
        super(run);
        this.environment = environment;
    }

    @Override
    public void subscribe(CoreSubscriber<? super Object> scheduler) {
        source.subscribe(new Run(scheduler));
    }

    private final class Run extends ChainedSubscriber<Object> implements Subscription {

        private volatile @Nullable Subscription upstream;
        private volatile boolean cancelled;

        Run(CoreSubscriber<? super Object> scheduler) {
            super(scheduler);
        }

        @Override
        public void onSubscribe(Subscription subscription) {
            upstream = subscription;
            actual.onSubscribe(this);
        }

        @Override
        public void request(long n) {
            Objects.requireNonNull(upstream).request(n);
        }

        @Override
        public void cancel() {
            Subscription run = Objects.requireNonNull(upstream);
            cancelled = true;
            if (environment.isStoppingBeans()) {
                Mono.delay(CHECK_INTERVAL).repeat(environment::isStoppingBeans)
                        .subscribe(null, rejected -> run.cancel(), run::cancel);
                run.request(Long.MAX_VALUE);
            } else {
                run.cancel();
            }
        }

        @Override
        public void onNext(Object value) {
            if (!cancelled) {
                actual.onNext(value);
            }
        }

        @Override
        public void onError(Throwable failure) {
            if (cancelled) {
                LOG.warn("A scheduled job has failed after Spring had cancelled it", failure);
            } else {
                actual.onError(failure);
            }
        }

        @Override
        public void onComplete() {
            if (!cancelled) {
                actual.onComplete();
            }
        }

        @Override
        @SuppressWarnings("rawtypes")
        public @Nullable Object scanUnsafe(Attr key) {
            return key == Attr.PARENT ? upstream : super.scanUnsafe(key);
        }
    }
}
