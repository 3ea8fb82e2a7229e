package io.redislock.simulation;

import static io.redislock.simulation.SimulationLoop.MILLI;
import static io.redislock.simulation.SimulationLoop.NEVER;
import static io.redislock.simulation.SimulationLoop.SECOND;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.PlainDecorator;
import io.redislock.simulation.Call.Form;
import io.redislock.simulation.Scenario.Feature;
import io.redislock.simulation.SimulationLoop.ThreadRole;
import java.time.Duration;
import java.util.Map;
import java.util.function.Function;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Makes calls through the public API, and records what an application sees of them. */
final class SimulatedCaller {

    static final RuntimeException WORK_FAILED = new RuntimeException("the work failed");

    private final SimulatedWorld world;
    private final History history;
    private final SimulatedInstance instance;
    private final SeededRandom random;
    private final RandomCallGenerator generator;
    /** Where work ends. On a network thread, the next caller can inherit the lease. */
    private final ThreadRole threadRole;

    SimulatedCaller(SimulatedWorld world, SimulatedInstance instance, SeededRandom random) {
        this.world = world;
        this.history = world.history;
        this.instance = instance;
        this.random = random;
        this.generator = new RandomCallGenerator(world.scenario, random);
        this.threadRole = random.oneIn(2) ? ThreadRole.NETWORK : ThreadRole.APPLICATION;
    }

    /** Completes when the call has ended, in whatever way. */
    Mono<Void> makeCall(Call call) {
        Mono<Void> recordedCall = Mono.defer(() -> {
            history.begin(call);
            return invoke(call).then();
        }).doOnSuccess(none -> onEnded(call, null)).doOnError(error -> onEnded(call, error))
                .doOnCancel(() -> onCancelled(call)).onErrorComplete();
        return call.form != Form.TAKE && generator.sometimesUses(Feature.CANCELS)
                ? Mono.firstWithSignal(recordedCall, sleep(random.logUniformBetween(MILLI / 50, 2 * SECOND))
                        .doOnSuccess(none -> call.unwanted = world.loop.now())) : recordedCall;
    }

    private Mono<?> invoke(Call call) {
        ReactiveRedisLocks locks = instance.locks;
        String key = call.key();
        Function<RedisLock, Mono<Void>> work = lock -> runWork(call, Map.of(key, lock));
        return switch (call.form) {
            case WITH_LOCK -> locks.withLock(key, call.options, work);
            case WITH_LOCK_MANY -> locks.withLockMany(key, call.options,
                    lock -> Flux.just(1, 2).concatWith(work.apply(lock).thenReturn(3))).limitRate(1).count();
            case WITH_LOCKS -> locks.withLocks(call.keys, call.options, held -> runWork(call, held));
            case CALLABLE -> locks.withLockCallable(key, call.options,
                    lock -> recordWork(call, Map.of(key, lock), Mono.empty()).subscribe());
            case ACQUIRE -> useHandle(call, lock -> Mono.firstWithSignal(work.apply(lock), lock.lost().then()));
            case USING_WHEN -> RedisLock.usingWhen(locks.acquireOrFail(key, call.options)
                    .delayUntil(lock -> sleep(0)), work); // a cancel in this gap drops the lock
            case FLIGHT -> world.cache.get(call, this, random, work);
            case TAKE -> {
                long pause = random.logUniformBetween(2 * MILLI, 100 * MILLI);
                yield Mono.defer(() -> poll(call, pause)).repeat().next();
            }
            case LEADER -> throw new IllegalArgumentException("A term is begun by its candidate");
        };
    }

    private Mono<Void> useHandle(Call call, Function<RedisLock, Mono<Void>> work) {
        Function<RedisLock, Mono<Void>> bare = lock -> Mono.usingWhen(Mono.just(lock), work, RedisLock::release);
        return switch (call.handle()) {
            case UNDER_REACTORS_USING_WHEN ->
                    Mono.usingWhen(instance.locks.acquireOrFail(call.key(), call.options), work, RedisLock::release);
            case BARE_WITH_NAMED_EXPIRY -> instance.locks.acquireOrFail(call.key(), call.options).flatMap(bare);
            case BARE -> new PlainDecorator(instance.locks) {
                @Override
                public LockOptions defaults() {
                    return call.options;
                }
            }.acquireOrFail(call.key()).flatMap(bare);
        };
    }

    /**
     * Completes empty when it is time to ask again. Nothing tells such a holder of a loss, so it works only for as long
     * as its key certainly lasts.
     */
    private Mono<Boolean> poll(Call call, long pause) {
        String value = "poller-" + call.number;
        long safeUntil = world.loop.now() + call.options.expiry().toNanos() / 2;
        return instance.locks.take(call.key(), value, call.options.expiry()).flatMap(taken -> {
            if (!taken) {
                return world.hasStoppedNewCalls() ? Mono.just(false) : sleep(pause).then(Mono.<Boolean>empty());
            }
            long nanos = Math.min(generator.drawWorkNanos(), safeUntil - world.loop.now());
            return (nanos < 0 ? Mono.empty() : recordWork(call, Map.of(), sleep(nanos)))
                    .then(instance.locks.release(call.key(), value));
        });
    }

    private Mono<Void> runWork(Call call, Map<String, RedisLock> locks) {
        Mono<Void> steps = sleep(call.lasting ? world.scenario.length() : generator.drawWorkNanos());
        if (generator.sometimesUses(Feature.EXTENDING)) {
            steps = steps.then(Mono.defer(() -> extend(call, locks.get(call.key()))))
                    .then(sleep(generator.drawWorkNanos()));
        }
        if (call.form != Form.ACQUIRE && generator.sometimesUses(Feature.NESTING)) {
            steps = steps.thenMany(Flux.range(0, random.nextInt(1, 3))
                    .flatMap(i -> makeCall(generator.drawCall(instance, call))))
                    .then();
        }
        return recordWork(call, locks,
                generator.sometimesUses(Feature.FAILING_WORK) ? steps.then(Mono.error(WORK_FAILED)) : steps);
    }

    private Mono<?> extend(Call call, RedisLock lock) {
        Duration by = random.millisBetween(10, world.scenario.expiry().toMillis());
        long until = world.loop.now() + by.toNanos() * 99 / 100;
        return lock.extend(by).filter(extended -> extended && call.keys.size() == 1)
                .doOnNext(extended -> call.extendedUntil = until);
    }

    /** To be called when the lock is granted. */
    Mono<Void> recordWork(Call call, Map<String, RedisLock> locks, Mono<Void> work) {
        // A flight goes on with the function of a first caller that has given up.
        if (call.wasGranted() || call.ended != NEVER && call.form != Form.FLIGHT) {
            history.violate(Rule.ENDS_IN_TIME, world.loop.now(), call, "has a second outcome");
        }
        call.locks = locks;
        call.granted = history.note(call, "works");
        checkDeadlines(call);
        return work.doOnTerminate(() -> {
            checkDeadlines(call);
            call.workEnded = history.note(call, "has done its work");
        }).doOnCancel(() -> {
            if (call.workEnded == NEVER) {
                call.cutOff = true;
                call.workEnded = history.note(call, "is cut off");
            }
        });
    }

    private void checkDeadlines(Call call) {
        new SafetyRules(world.scenario, history).checkDeadlines(call, world.servers, world.loop.now());
    }

    void onEnded(Call call, Throwable error) {
        if (call.ended != NEVER) {
            history.violate(Rule.ENDS_IN_TIME, world.loop.now(), call, "ends twice");
        }
        call.error = error;
        call.ended = history.note(call, error == null ? "ends" : error);
    }

    void onCancelled(Call call) {
        if (call.ended == NEVER && call.cancelled == NEVER) {
            call.cancelled = history.note(call, "is cancelled");
        }
    }

    Mono<Void> sleep(long nanos) {
        return instance.machine.sleep(nanos, threadRole);
    }
}
