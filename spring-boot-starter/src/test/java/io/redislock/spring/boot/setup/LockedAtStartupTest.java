package io.redislock.spring.boot.setup;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockListener;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.Locked;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadFactory;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.InitializingBean;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.core.SpringProperties;
import org.springframework.data.redis.core.ReactiveStringRedisTemplate;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;
import reactor.test.scheduler.VirtualTimeScheduler;

/** A bean calls a {@link Locked} method while it is initialized, before the locks bean exists. */
class LockedAtStartupTest {

    private final ApplicationContextRunner runner = Contexts.on(RedisServer.shared())
            .withPropertyValues("redislock.key-prefix=" + UUID.randomUUID()).withBean(Seeds.class);

    @AfterEach
    void reset() {
        lockStrictly(false);
        Schedulers.resetFactory();
    }

    @ParameterizedTest
    @ValueSource(strings = {"one", "many", "severalKeys"})
    void awaitedCallFromAnEventLoopIsLocked(String method) {
        start(seeder -> CompletableFuture.completedFuture(seeder.onTheEventLoop(switch (method) {
            case "one" -> seeder.seeds.one();
            case "many" -> seeder.seeds.many().single();
            default -> seeder.seeds.severalKeys();
        }).block(Await.PATIENCE))).run(context -> isLocked(context.getBean(Seeder.class)));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void callFromAnEventLoopThatIsOnlySubscribedToIsLocked(boolean strict) {
        lockStrictly(strict);

        start(seeder -> {
            CompletableFuture<Boolean> subscribed = new CompletableFuture<>();
            CompletableFuture<Boolean> result = seeder
                    .onTheEventLoop(seeder.seeds.one().doOnRequest(demand -> subscribed.complete(true))).toFuture();
            assertThat(CompletableFuture.anyOf(subscribed, result)).succeedsWithin(Await.PATIENCE);
            return result;
        }).run(context -> isLocked(context.getBean(Seeder.class)));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void awaitedCallFromTheStartingThreadIsLocked(boolean strict) {
        lockStrictly(strict);

        start(seeder -> CompletableFuture.completedFuture(seeder.seeds.one().block(Await.PATIENCE)))
                .run(context -> isLocked(context.getBean(Seeder.class)));
    }

    @Test
    void cancelledCallDisturbsNeitherTheOthersNorTheStartup() {
        start(seeder -> CompletableFuture.completedFuture(seeder.onTheEventLoop(Mono.defer(() -> {
            seeder.seeds.one().subscribe().dispose();
            return Flux.range(0, 50).flatMap(call -> seeder.seeds.one()).all(locked -> locked);
        })).block(Await.PATIENCE))).run(context -> isLocked(context.getBean(Seeder.class)));
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void awaitedCallUnderStrictLockingFailsWithTheRemedy(boolean fromTheEventLoop) {
        lockStrictly(true);
        VirtualTimeScheduler timers = virtualTimers();

        start(seeder -> {
            CompletableFuture<Boolean> result = (fromTheEventLoop ? seeder.onTheEventLoop(seeder.seeds.one())
                    : seeder.seeds.one().subscribeOn(Schedulers.boundedElastic())).toFuture();
            Await.until("the call ends", () -> {
                timers.advanceTimeBy(Duration.ofSeconds(10));
                return result.isDone();
            });
            return result;
        }).run(context -> assertThat(context.getBean(Seeder.class).result).failsWithin(Duration.ZERO)
                .withThrowableThat().withMessageContaining("Inject ReactiveRedisLocks into the bean"));
    }

    @Test
    void injectingTheLocksIsTheRemedy() {
        lockStrictly(true);

        runner.withBean(InjectingSeeder.class).run(context -> isLocked(context.getBean(InjectingSeeder.class)));
    }

    @Test
    void listenerMayInjectALockedBean() {
        runner.withBean(Auditor.class).run(context ->
                assertThat(context.getBean(Auditor.class).seeds().one().block(Await.PATIENCE)).isTrue());
    }

    private ApplicationContextRunner start(Script script) {
        return runner.withBean(Script.class, () -> script).withBean(Seeder.class);
    }

    private static void isLocked(Seeder seeder) {
        assertThat(seeder.result).succeedsWithin(Await.PATIENCE).isEqualTo(true);
    }

    private static void lockStrictly(boolean strict) {
        SpringProperties.setProperty(DefaultListableBeanFactory.STRICT_LOCKING_PROPERTY_NAME, strict ? "true" : null);
    }

    /** Replaces Reactor's timers, but not the threads that may block. */
    private static VirtualTimeScheduler virtualTimers() {
        VirtualTimeScheduler timers = VirtualTimeScheduler.create();
        Schedulers.setFactory(new Schedulers.Factory() {

            @Override
            public Scheduler newParallel(int parallelism, ThreadFactory threads) {
                return timers;
            }
        });
        return timers;
    }

    interface Script extends Function<Seeder, CompletableFuture<Boolean>> {
    }

    static class Seeder implements InitializingBean {

        private final ReactiveStringRedisTemplate redis;
        private final Seeds seeds;
        private final Script script;
        private CompletableFuture<Boolean> result;

        Seeder(ReactiveStringRedisTemplate redis, Seeds seeds, Script script) {
            this.redis = redis;
            this.seeds = seeds;
            this.script = script;
        }

        @Override
        public void afterPropertiesSet() {
            result = script.apply(this);
        }

        /** Asks again if the reply was so quick that the subscribing thread delivers it. */
        Mono<Boolean> onTheEventLoop(Mono<Boolean> call) {
            return redis.hasKey("seeded").flatMap(seeded ->
                    Thread.currentThread().getName().startsWith("lettuce-") ? call : onTheEventLoop(call));
        }
    }

    static class InjectingSeeder extends Seeder {

        InjectingSeeder(ReactiveStringRedisTemplate redis, Seeds seeds, ReactiveRedisLocks locks) {
            super(redis, seeds, seeder ->
                    CompletableFuture.completedFuture(seeder.onTheEventLoop(seeds.one()).block(Await.PATIENCE)));
        }
    }

    record Auditor(Seeds seeds) implements LockListener {
    }

    /** Each method tells whether it runs under a lock. */
    static class Seeds {

        @Locked("'seed'")
        Mono<Boolean> one() {
            return RedisLock.current().hasElement();
        }

        @Locked("'seed'")
        Flux<Boolean> many() {
            return RedisLock.current().hasElement().flux();
        }

        @Locked(keys = {"'seed'", "'soil'"})
        Mono<Boolean> severalKeys() {
            return RedisLock.current().hasElement();
        }
    }
}
