package io.redislock.reactor.observing;

import io.lettuce.core.RedisClient;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanContext;
import io.opentelemetry.api.trace.SpanId;
import io.opentelemetry.api.trace.TraceFlags;
import io.opentelemetry.api.trace.TraceId;
import io.opentelemetry.api.trace.TraceState;
import io.opentelemetry.context.Context;
import io.redislock.LockListener;
import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.reactor.FencedWrites;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.reactivestreams.Publisher;
import reactor.core.publisher.BaseSubscriber;
import reactor.core.publisher.Mono;
import reactor.core.publisher.SignalType;
import reactor.core.publisher.Sinks;
import reactor.core.scheduler.Schedulers;

/**
 * The application of {@link OpenTelemetryAgentTest}. Many callers make each kind of call at once, and print the trace
 * that their code runs in. A caller's trace ID is its number, but every fourth caller has no trace.
 */
final class TracedCallersApplication implements LockListener {

    static final int CALLERS = 24;
    private static final LockOptions PATIENT =
            LockOptions.defaults().waitAtMost(Await.PATIENCE).commandTimeout(Await.PATIENCE);

    /** By the name in their options. */
    private final Map<String, Caller> callers = new ConcurrentHashMap<>();

    public static void main(String[] arguments) {
        try (RedisClient client = RedisClient.create(arguments[0])) {
            new TracedCallersApplication().run(client);
        }
    }

    static String traceOf(int caller) {
        return caller % 4 == 0 ? TraceId.getInvalid() : TraceId.fromLongs(0, caller);
    }

    private void run(RedisClient client) {
        ReactiveRedisLocks locks = ReactiveRedisLocks.builder(client).defaults(PATIENT).listener(this).build();
        ReactiveRedisLocks scheduled = ReactiveRedisLocks.builder(client).scheduler(Schedulers.parallel()).build();
        FencedWrites writes = FencedWrites.create(client);

        runCallsWithWork(locks);
        runForAllCallers("scheduler", caller -> scheduled.withLock("hot", caller.options(), caller::work));
        runForAllCallers("twoInstances", caller -> (caller.number % 3 == 0 ? scheduled : locks)
                .withLock("rivals", caller.options(), caller::work));
        runTimerDrivenCalls(locks);
        runCallsWithoutWork(locks);
        runForAllCallers("fencedWrite", caller -> writes.set(caller.key(), "value", 1));
        runForAllCallers("close", caller -> locks.close());
        scheduled.close().then(writes.close()).block(Await.PATIENCE);
    }

    private void runCallsWithWork(ReactiveRedisLocks locks) {
        runForAllCallers("withLock", caller -> locks.withLock(caller.key(), caller.options(), caller::work));
        runForAllCallers("handoff", caller -> locks.withLock("hot", caller.options(), caller::work));
        // Its expiry tells whose attempt a command is.
        runForAllCallers("contended", caller -> locks.withLock("contended",
                caller.options().expiry(Duration.ofMillis(90_000 + caller.number)), caller::work));
        runForAllCallers("permits", caller -> locks.withLock("permits", caller.options().permits(5), caller::work));
        runForAllCallers("withLockMany", caller -> locks.withLockMany("hot", caller.options(), caller::work));
        runForAllCallers("withLockCallable",
                caller -> locks.withLockCallable("hot", caller.options(), lock -> caller.printCurrentTrace("work")));
        runForAllCallers("withLocks",
                caller -> locks.withLocks(List.of("hot", caller.key()), caller.options(), caller::work));
        runForAllCallers("usingWhen",
                caller -> RedisLock.usingWhen(locks.acquire("hot", caller.options()), caller::work));
        runForAllCallers("usingWhenMany",
                caller -> RedisLock.usingWhenMany(locks.acquire("hot", caller.options()), caller::work));
        runForAllCallers("whileLeader", caller -> locks.whileLeader("leader", caller.options(), caller::work).next());
        runForAllCallers("singleFlight",
                caller -> locks.singleFlight("hot", caller.options(), Mono.empty(), caller::work));
    }

    private void runTimerDrivenCalls(ReactiveRedisLocks locks) {
        runForAllCallers("renewal",
                caller -> locks.withLock(caller.key(), caller.options().expiry(Duration.ofSeconds(6)),
                lock -> caller.renewed.asMono()));
        runForAllCallers("loss",
                caller -> locks.withLock(caller.key(), caller.options().autoRenew(Duration.ofMillis(300)),
                lock -> Mono.never().doOnCancel(() -> caller.printCurrentTrace("cancel"))));
        locks.take("taken", "other", Duration.ofHours(1)).block(Await.PATIENCE);
        runForAllCallers("busy",
                caller -> locks.acquireOrFail("taken", caller.options().waitAtMost(Duration.ofMillis(200))));
    }

    private void runCallsWithoutWork(ReactiveRedisLocks locks) {
        Duration minute = Duration.ofMinutes(1);
        runForAllCallers("handle", caller -> locks.acquire("hot", caller.options())
                .flatMap(lock -> caller.work(lock).then(lock.extend(minute)).then(lock.release())));
        runForAllCallers("take", caller -> locks.take(caller.key(), "owner", minute));
        runForAllCallers("extend", caller -> locks.extend(caller.key(), "owner", minute));
        runForAllCallers("query", caller -> locks.query(caller.key()));
        runForAllCallers("release", caller -> locks.release(caller.key(), "owner"));
        runForAllCallers("inspect", caller -> locks.inspect(caller.key()));
    }

    private void runForAllCallers(String kind, Function<Caller, Publisher<?>> call) {
        List<Caller> begun = new ArrayList<>();
        while (begun.size() < CALLERS) {
            Caller caller = new Caller(kind, callers.size() + 1);
            callers.put(caller.key(), caller);
            begun.add(caller);
            caller.trace().wrap(() -> call.apply(caller).subscribe(caller)).run();
        }
        begun.forEach(caller -> caller.ended.orTimeout(1, TimeUnit.MINUTES).join());
    }

    @Override
    public void acquired(String name, String key, Duration waited, long attempts) {
        callers.get(name).printCurrentTrace("listener");
    }

    @Override
    public void notAcquired(String name, String key, Duration waited, long attempts) {
        callers.get(name).printCurrentTrace("listener");
    }

    @Override
    public void lost(String name, String key, LockLoss reason, Duration heldFor) {
        callers.get(name).printCurrentTrace("listener");
    }

    @Override
    public void released(String name, String key, Duration heldFor) {
        callers.get(name).printCurrentTrace("listener");
    }

    @Override
    public void extended(String name, String key) {
        callers.get(name).printCurrentTrace("listener");
        callers.get(name).renewed.tryEmitEmpty();
    }

    /** Subscribes without an operator, because the agent would restore the trace for that. */
    private static final class Caller extends BaseSubscriber<Object> {

        private final String kind;
        private final int number;
        private final Sinks.Empty<Void> renewed = Sinks.empty();
        private final CompletableFuture<SignalType> ended = new CompletableFuture<>();

        Caller(String kind, int number) {
            this.kind = kind;
            this.number = number;
        }

        Context trace() {
            SpanContext span = SpanContext.create(traceOf(number), SpanId.fromLong(number), TraceFlags.getSampled(),
                    TraceState.getDefault());
            return span.isValid() ? Context.root().with(Span.wrap(span)) : Context.root();
        }

        String key() {
            return "own-" + number;
        }

        LockOptions options() {
            return PATIENT.name(key());
        }

        /** Some work ends on the event loop, and some on another thread. */
        Mono<String> work(Object lock) {
            Mono<String> result = Mono.just(printCurrentTrace("work"));
            return number % 3 == 0 ? result.delayElement(Duration.ofMillis(2)) : result;
        }

        String printCurrentTrace(String place) {
            String trace = Span.current().getSpanContext().getTraceId();
            System.out.println("seen " + kind + " " + place + " " + number + " " + trace);
            return trace;
        }

        @Override
        protected void hookOnComplete() {
            printCurrentTrace("completion");
        }

        @Override
        protected void hookOnError(Throwable failure) {
            printCurrentTrace(failure.getClass().getSimpleName());
        }

        @Override
        protected void hookFinally(SignalType end) {
            ended.complete(end);
        }
    }
}
