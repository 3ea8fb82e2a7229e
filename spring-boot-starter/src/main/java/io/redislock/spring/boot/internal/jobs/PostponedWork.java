package io.redislock.spring.boot.internal.jobs;

import io.redislock.reactor.internal.work.EnclosingWork;
import io.redislock.reactor.internal.work.WorkScope;
import java.util.Objects;
import java.util.function.Supplier;
import org.reactivestreams.Publisher;
import reactor.core.CoreSubscriber;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;

/**
 * Work that begins at a reply from Redis, instead of inside {@code withLock}. It needs what {@code withLock} does for
 * the part of the work that runs at once: the lock stays held until that part has returned, and a fatal error, which
 * Reactor throws instead of signalling it, ends the work.
 */
final class PostponedWork extends Flux<Object> {

    private final Supplier<Publisher<?>> work;

    PostponedWork(Supplier<Publisher<?>> work) {
        this.work = work;
    }

    @Override
    public void subscribe(CoreSubscriber<? super Object> actual) {
        EnclosingWork scope = Objects.requireNonNull(WorkScope.current(actual.currentContext()));
        Disposable running = scope.deferRelease();
        try {
            Flux.defer(() -> Flux.<Object>from(work.get())).subscribe(actual);
        } catch (Throwable fatal) {
            actual.onError(fatal);
        } finally {
            running.dispose();
        }
    }
}
