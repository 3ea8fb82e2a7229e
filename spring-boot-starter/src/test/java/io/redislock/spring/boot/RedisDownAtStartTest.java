package io.redislock.spring.boot;

import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;

import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.internal.LocksNotStartedFailureAnalyzer;
import io.redislock.spring.boot.internal.connection.SpringRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.reactivestreams.Publisher;
import org.springframework.boot.diagnostics.FailureAnalysis;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.core.scheduler.Schedulers;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

/** What happens when Redis cannot be reached while the application starts. */
class RedisDownAtStartTest {

    private final EmbeddedRedis redis = EmbeddedRedis.start();
    private final ApplicationContextRunner runner = Contexts.on(redis);
    private final ApplicationContextRunner patient = runner.withPropertyValues("redislock.fail-fast=false");
    private final String key = "down:" + UUID.randomUUID();

    @BeforeEach
    void down() {
        redis.kill();
    }

    @AfterEach
    void end() {
        redis.close();
    }

    @Test
    void theApplicationDoesNotStartAndIsToldTheAddressAndTheProperty() {
        runner.run(context -> {
            assertThat(context).hasFailed();
            FailureAnalysis analysis = new LocksNotStartedFailureAnalyzer().analyze(context.getStartupFailure());
            assertThat(analysis.getDescription()).contains("127.0.0.1:" + redis.port(), "refused");
            assertThat(analysis.getAction()).contains("redislock.fail-fast=false", "spring.data.redis");
        });
    }

    @Test
    void sentinelsThatAreDownAreNamedToo() {
        downAndNamed("Sentinels at 127.0.0.1:" + redis.port(), "spring.data.redis.sentinel.master=main",
                "spring.data.redis.sentinel.nodes=127.0.0.1:" + redis.port());
    }

    @Test
    void nodesOfAClusterThatAreDownAreNamedToo() {
        downAndNamed("127.0.0.1:1, 127.0.0.1:" + redis.port(),
                "spring.data.redis.cluster.nodes=127.0.0.1:1,127.0.0.1:" + redis.port());
    }

    private static void downAndNamed(String address, String... properties) {
        Contexts.runner().withPropertyValues(properties).run(context -> {
            assertThat(context).hasFailed();
            assertThat(new LocksNotStartedFailureAnalyzer().analyze(context.getStartupFailure()).getDescription())
                    .contains("could not connect to Redis at ", address).doesNotContainPattern("\\s\\.$");
        });
    }

    @Test
    void wrongPasswordIsToldAsThat() {
        redis.restart();
        try (FaultProxy proxy = FaultProxy.to(redis)) {
            // Lettuce loses the cause of a handshake that fails before it has begun to listen for the outcome.
            proxy.blackhole(true);
            new Thread(() -> {
                Await.until("Lettuce listens", () -> proxy.accepted() > 0 && !isLettuceOpeningAChannel());
                proxy.blackhole(false);
            }).start();
            runner.withPropertyValues("spring.data.redis.url=redis://nobody:wrong@127.0.0.1:" + proxy.port())
                    .run(context -> {
                        assertThat(context).hasFailed();
                        FailureAnalysis analysis =
                                new LocksNotStartedFailureAnalyzer().analyze(context.getStartupFailure());
                        // Now and then Lettuce sees the end of the connection before the answer, and tells that.
                        assertThat(analysis.getDescription()).containsPattern("WRONGPASS|closed prematurely|reset")
                                .contains("127.0.0.1:" + proxy.port()).doesNotContain("wrong@");
                    });
        }
    }

    private static boolean isLettuceOpeningAChannel() {
        return Thread.getAllStackTraces().values().stream().flatMap(Arrays::stream)
                .anyMatch(frame -> frame.getMethodName().startsWith("initializeChannelAsync"));
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void redisThatDoesNotAnswerIsWaitedForAsLongAsSpringIsToldTo() {
        redis.restart();
        redis.pause();
        long begun = System.nanoTime();

        runner.withPropertyValues("spring.data.redis.timeout=500ms").run(context -> assertThat(context).hasFailed());

        assertThat(Duration.ofNanos(System.nanoTime() - begun))
                .isBetween(Duration.ofMillis(500), Duration.ofSeconds(15));
    }

    @Test
    void withoutFailFastItStartsAndEveryLockIsUnavailableWithTheReason() {
        patient.run(context -> {
            assertThat(context).hasNotFailed();
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);

            for (Publisher<?> call : callsOf(locks)) {
                assertThatThrownBy(() -> Flux.from(call).blockLast(Await.PATIENCE))
                        .isInstanceOfSatisfying(LockUnavailableException.class, unavailable -> {
                            assertThat(unavailable.key()).isEqualTo(key);
                            assertThat(unavailable.outcomeUnknown()).isFalse();
                        })
                        .hasMessageContaining("127.0.0.1:" + redis.port())
                        .rootCause().hasMessageContaining("Connection refused");
            }
        });
    }

    @Test
    void callerThatRetriesAtOnceGetsItsThreadBack() {
        patient.run(context -> {
            for (Publisher<?> call : callsOf(context.getBean(ReactiveRedisLocks.class))) {
                Disposable loop = Flux.from(call).retry().subscribeOn(Schedulers.single()).subscribe();
                try {
                    assertThat(Mono.just("ran").publishOn(Schedulers.single()).toFuture())
                            .succeedsWithin(Await.PATIENCE).isEqualTo("ran");
                } finally {
                    loop.dispose();
                }
            }
        });
    }

    @Test
    void flightServesAHitButComputesNothingWithoutRedis() {
        patient.run(context -> {
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);

            assertThat(locks.singleFlight(key, Mono.just("cached"), lock -> Mono.just("built")).block(Await.PATIENCE))
                    .isEqualTo("cached");
            assertThatThrownBy(() -> locks.singleFlight(key, Mono.empty(), lock -> Mono.just("built"))
                    .block(Await.PATIENCE)).isInstanceOf(LockUnavailableException.class);
            assertThatThrownBy(() -> locks.singleFlight(key, locks.defaults().readLock(), Mono.empty(),
                    lock -> Mono.just("built"))).isInstanceOf(IllegalArgumentException.class);
        });
    }

    @Test
    @Tag("slow")
    void callsThatBeginBeforeTheFirstConnectShareOneFlight() {
        patient.run(context -> {
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            Sinks.Empty<String> miss = Sinks.empty();
            Sinks.One<String> built = Sinks.one();
            AtomicInteger builds = new AtomicInteger();
            Mono<String> call = locks.singleFlight(key, miss.asMono(),
                    lock -> built.asMono().doFirst(builds::incrementAndGet));
            List<CompletableFuture<String>> calls = List.of(call.toFuture(), call.toFuture(), call.toFuture());

            redis.restart();
            Await.until("the locks are connected",
                    () -> locks.query(key).thenReturn(true).onErrorReturn(false).block(Await.PATIENCE));
            miss.tryEmitEmpty();
            built.tryEmitValue("built");

            calls.forEach(result -> assertThat(result).succeedsWithin(Await.PATIENCE).isEqualTo("built"));
            assertThat(builds).hasValue(1);
        });
    }

    @Test
    void acquisitionsThatFailForItAreToldToListeners() {
        List<String> told = new CopyOnWriteArrayList<>();
        LockListener listener = new LockListener() {
            @Override
            public void unavailable(String name, String about, Duration waited, LockUnavailableException failure) {
                told.add(name + " " + about);
                throw new IllegalStateException("changes nothing");
            }
        };
        patient.withBean(LockListener.class, () -> listener).run(context -> {
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);

            assertThatThrownBy(() -> locks.acquire(key, LockOptions.defaults().name("orders")).block(Await.PATIENCE))
                    .isInstanceOf(LockUnavailableException.class);
            assertThatThrownBy(() -> locks.query(key).block(Await.PATIENCE)).isInstanceOf(LockUnavailableException.class);

            assertThat(told).containsExactly("orders " + key);
        });
    }

    @Test
    void withoutFailFastThereAreLocksSoonAfterRedisIsThere() {
        patient.run(context -> {
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            Mono<String> madeBefore = locks.withLock(key, lock -> Mono.just("done"));
            assertThatThrownBy(() -> madeBefore.block(Await.PATIENCE)).isInstanceOf(LockUnavailableException.class);

            redis.restart();

            await().atMost(Await.PATIENCE).ignoreExceptionsInstanceOf(LockUnavailableException.class)
                    .until(() -> "done".equals(madeBefore.block(Await.PATIENCE)));
            assertThat(locks.acquire(key).block(Await.PATIENCE)).isNotNull();
        });
    }

    @Test
    void aContextThatIsClosedBeforeRedisIsThereStaysClosed() {
        ReactiveRedisLocks[] locks = new ReactiveRedisLocks[1];
        patient.run(context -> locks[0] = context.getBean(ReactiveRedisLocks.class));
        redis.restart();

        assertThatThrownBy(() -> locks[0].acquire(key).block(Await.PATIENCE)).isInstanceOf(LockUnavailableException.class);
        assertThat(((SpringRedisLocks) locks[0]).isRunning()).isFalse();
        assertThat(locks[0].close().block(Await.PATIENCE)).isNull();
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void candidateIsElectedOnceRedisIsThere() {
        patient.run(context -> {
            CompletableFuture<Boolean> fenced = context.getBean(ReactiveRedisLocks.class)
                    .whileLeader(key, lock -> Mono.just(lock.fencingToken().isPresent())).last().toFuture();
            assertThat(fenced).isNotDone();

            redis.restart();

            assertThat(fenced).succeedsWithin(Await.PATIENCE).isEqualTo(true);
        });
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void candidacyEndsWithAContextThatNeverReachedRedis() {
        patient.run(context -> {
            CompletableFuture<Void> candidacy = context.getBean(ReactiveRedisLocks.class)
                    .whileLeader(key, lock -> Mono.never()).then().toFuture();

            context.close();

            assertThat(candidacy).succeedsWithin(Await.PATIENCE);
        });
    }

    @Test
    void argumentsAreLookedAtBeforeRedisIsThere() {
        patient.run(context -> {
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);

            assertThatThrownBy(() -> locks.acquire("")).isInstanceOf(IllegalArgumentException.class);
        });
    }

    private List<Publisher<?>> callsOf(ReactiveRedisLocks locks) {
        Duration expiry = Duration.ofSeconds(1);
        return List.of(locks.acquire(key), locks.acquire(key, LockOptions.defaults()),
                locks.acquire(key, expiry, 1, expiry), locks.take(key, "value", expiry),
                locks.release(key, "value"), locks.extend(key, "value", expiry), locks.query(key),
                locks.withLock(key, lock -> Mono.just("never")),
                locks.withLock(key, LockOptions.defaults(), lock -> Mono.just("never")),
                locks.withLocks(List.of(key, key + 2), held -> Mono.just("never")),
                locks.withLockMany(key, lock -> Flux.just("never")),
                locks.withLockMany(key, LockOptions.defaults(), lock -> Flux.just("never")));
    }
}
