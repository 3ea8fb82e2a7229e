package shop;

import io.redislock.reactor.ReactiveRedisLocks;
import io.smallrye.mutiny.Context;
import io.smallrye.mutiny.Uni;
import io.vertx.core.Vertx;
import jakarta.inject.Singleton;
import java.util.Objects;
import java.util.function.Supplier;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;
import reactor.util.context.ContextView;

// snippet: quarkus-helper
@Singleton
class UniLocks {

    private final ReactiveRedisLocks locks;

    UniLocks(ReactiveRedisLocks locks) {
        this.locks = locks;
    }

    <T> Uni<T> withLock(String key, Supplier<Uni<? extends T>> work) {
        return Uni.createFrom().emitter(caller -> {
            // Hibernate Reactive needs the request's Vert.x context to start, to cancel and to continue.
            var request = Objects.requireNonNull(Vertx.currentContext(), "not on a Vert.x thread");
            Scheduler scheduler = Schedulers.fromExecutor(task -> request.runOnContext(v -> task.run()));
            // Reactor's context tells a nested call which locks are held.
            ContextView outer = caller.context().getOrElse("reactor", reactor.util.context.Context::empty);
            Mono<T> workAsMono = Mono.create(sink -> {
                var running = Uni.createFrom().<T>deferred(work).subscribe()
                        .with(Context.of("reactor", sink.contextView()), sink::success, sink::error);
                sink.onCancel(running::cancel);
            });
            var call = locks.withLock(key, locks.defaults().finishOnCancel(),
                            lock -> workAsMono.subscribeOn(scheduler).cancelOn(scheduler))
                    .publishOn(scheduler)
                    .contextWrite(outer)
                    .subscribe(caller::complete, caller::fail, () -> caller.complete(null));
            caller.onTermination(call::dispose);
        });
    }
}
// end
