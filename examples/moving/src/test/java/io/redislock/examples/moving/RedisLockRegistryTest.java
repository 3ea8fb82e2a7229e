package io.redislock.examples.moving;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import java.time.Duration;
import java.util.ConcurrentModificationException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.Lock;

import io.lettuce.core.RedisClient;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RecipeEvent;
import io.redislock.testsupport.Step;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.integration.leader.DefaultCandidate;
import org.springframework.integration.redis.util.RedisLockRegistry;
import org.springframework.integration.redis.util.RedisLockRegistry.RedisLockType;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** Old instances lock with Spring Integration's registry, new ones with this library, and they exclude each other. */
@ExtendWith(OnRedis.class)
class RedisLockRegistryTest {

    private static final LettuceConnectionFactory CONNECTIONS = OnRedis.springData();
    private static final ReactiveRedisLocks BETWEEN = OnRedis.instance("lock:");
    private static final ReactiveRedisLocks NEW = OnRedis.instance("lock:");
    private static final List<String> KEYS = List.of("123");

    private final RedisClient client = OnRedis.CLIENT;
    private final RedisLockRegistry registry = new RedisLockRegistry(CONNECTIONS, "orders");
    private final RedisLockRegistry otherRegistry = new RedisLockRegistry(CONNECTIONS, "orders");

    // snippet: registry
    ReactiveRedisLocks locks = ReactiveRedisLocks.builder(client)
            .keyPrefix("orders:")
            .build();

    Mono<String> pay(String id) {
        return locks.withLock(id, lock -> charge(id));
    }
    // end

    private Mono<?> payment = Mono.empty();

    private Mono<String> charge(String id) {
        return payment.thenReturn("charged " + id);
    }

    @AfterEach
    void close() {
        locks.close().block(Await.PATIENCE);
        registry.destroy();
        otherRegistry.destroy();
    }

    @AfterAll
    static void closeInstances() {
        Mono.when(BETWEEN.close(), NEW.close()).block(Await.PATIENCE);
    }

    @Test
    void sharingTheKeyOfASpinLockLosesNoUpdate() {
        registry.setIdleBetweenTries(Duration.ofMillis(5));
        Version paying = (wait, work) -> {
            if (wait.isZero()) { // pay() always waits
                return Version.migrated(locks, KEYS, locks.defaults()).call(wait, work);
            }
            payment = Version.async(work);
            return pay("123").hasElement();
        };

        Version old = Version.blockingOn(() -> registry.obtain("123"));
        Version.assertExclusion(paying.uncancelled(), old.uncancelled(), 1);
    }

    /** Without the starter, a disconnect is a plain cancel. Only a timeout ends a hanging step within the hour. */
    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = {"DISCONNECT", "HANGING_STEP"})
    @Tag("slow")
    void anOldInstanceGetsTheKeyOnceThePaymentHasEnded(RecipeEvent event) throws InterruptedException {
        Step step = new Step();
        Step sibling = new Step();
        Sinks.Empty<Void> timeIsUp = Sinks.empty();
        Lock old = registry.obtain("123");
        payment = step.run();
        CompletableFuture<Void> call = Mono.when(pay("123"), sibling.run()).timeout(timeIsUp.asMono()).toFuture();
        step.awaitStarted(1);
        assertThat(old.tryLock()).isFalse();

        switch (event) {
            case CALLER_TIMEOUT -> timeIsUp.tryEmitEmpty();
            case SOURCE_FAILURE -> step.fail(new ArithmeticException());
            case SIBLING_FAILURE -> sibling.fail(new ArithmeticException());
            case LOSS -> OnRedis.COMMANDS.del("orders:123");
            default -> {
                locks.close().subscribe();
                assertThat(old.tryLock()).isFalse();
                step.finish();
                sibling.finish();
            }
        }

        Await.until("the call and its payment have ended", () -> call.isDone() && step.running() == 0);
        assertThat(call.isCompletedExceptionally()).isEqualTo(event != RecipeEvent.SHUTDOWN);
        assertThat(old.tryLock(10, TimeUnit.SECONDS)).as("acquired before the lease would have expired").isTrue();
        old.unlock();
    }

    @ParameterizedTest
    @EnumSource
    void neitherOfTwoDeploymentsLosesAnUpdateOrAWakeUp(RedisLockType type) {
        for (RedisLockRegistry each : List.of(registry, otherRegistry)) {
            each.setRedisLockType(type);
            each.setIdleBetweenTries(Duration.ofMillis(5));
        }
        LockOptions options = LockOptions.defaults();
        Version between = Version.blockingOn(() -> otherRegistry.obtain("123")).wrapped(BETWEEN, KEYS, options);

        Version.assertExclusion(between, Version.blockingOn(() -> registry.obtain("123")).uncancelled(), 1);
        Version.assertExclusion(between, Version.migrated(NEW, KEYS, options), 1);
    }

    @ParameterizedTest
    @EnumSource
    void oldAndNewCandidatesLeadInTurn(RedisLockType type) {
        // An initiator's thread outlives stop(). It may still write its key, and a start() would revive it.
        String role = "outbox-" + type;
        LockRegistryLeaderInitiator first = candidate(registry, type, role);
        LockRegistryLeaderInitiator second = candidate(otherRegistry, type, role);
        AtomicBoolean leads = new AtomicBoolean();
        first.start();
        try {
            Await.until("an old one leads", first.getContext()::isLeader);
            Disposable candidacy =
                    locks.whileLeader(role, term -> Mono.never().doFirst(() -> leads.set(true))).subscribe();
            assertThat(Await.within(Duration.ofMillis(100), leads::get)).isFalse();

            first.stop();
            Await.until("the new one leads", leads::get);
            second.start();
            assertThat(Await.within(Duration.ofMillis(100), second.getContext()::isLeader)).isFalse();

            candidacy.dispose();
            Await.until("an old one leads again", second.getContext()::isLeader);
        } finally {
            first.destroy();
            second.destroy();
        }
    }

    private static LockRegistryLeaderInitiator candidate(RedisLockRegistry registry, RedisLockType type, String role) {
        registry.setRedisLockType(type);
        LockRegistryLeaderInitiator initiator =
                new LockRegistryLeaderInitiator(registry, new DefaultCandidate("old", role));
        initiator.setHeartBeatMillis(20);
        return initiator;
    }

    @ParameterizedTest
    @EnumSource
    void eachGetsTheLockOfAnInstanceThatDiedWhenItExpires(RedisLockType type) {
        registry.setRedisLockType(type);
        Lock theirs = registry.obtain("123");

        theirs.lock();
        OnRedis.expire("orders:123");
        RedisLock ours = locks.acquire("123").block(Await.PATIENCE);
        assertThatExceptionOfType(ConcurrentModificationException.class).isThrownBy(theirs::unlock);
        assertThat(ours.isAcquired()).as("the late unlock does no harm").isTrue();

        OnRedis.expire("orders:123");
        Await.until("ours has expired", theirs::tryLock);
        assertThat(ours.release().block(Await.PATIENCE)).as("nor does ours").isFalse();
        theirs.unlock();
    }
}
