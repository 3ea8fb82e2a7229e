package io.redislock.reactor.waiting;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.GetExArgs;
import io.lettuce.core.RedisURI;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.SetArgs;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.protocol.ProtocolVersion;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.EventLog;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LongWait;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/**
 * Whatever frees a key, a caller who waits for it has the lock soon, long before its schedule. The server tells of what
 * other connections do, not of what this one does.
 */
class WakeUpTest {

    private static final Duration MOMENT = Duration.ofMillis(100);

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn().withNewLocksForEachTest();

    private final ReactiveRedisLocks locks = FIXTURE.locks();
    private final String key = FIXTURE.freshKey();

    static Stream<Arguments> waysToFreeAKey() {
        return Stream.of(
                way("DEL", (redis, key) -> redis.del(key)),
                way("UNLINK", (redis, key) -> redis.unlink(key)),
                way("GETDEL", (redis, key) -> redis.getdel(key)),
                way("RENAME", (redis, key) -> redis.rename(key, key + ":elsewhere")),
                way("FLUSHALL", (redis, key) -> redis.flushall()),
                way("FLUSHDB", (redis, key) -> redis.flushdb()),
                way("PEXPIRE", (redis, key) -> redis.pexpire(key, MOMENT)),
                way("PEXPIREAT in the past", (redis, key) -> redis.pexpireat(key, 1)),
                way("SET PX", (redis, key) -> redis.set(key, "another", SetArgs.Builder.px(MOMENT.toMillis()))),
                way("GETEX PX", (redis, key) -> redis.getex(key, GetExArgs.Builder.px(MOMENT))),
                way("a script", (redis, key) ->
                        redis.eval("return redis.call('DEL', KEYS[1])", ScriptOutputType.INTEGER, key)),
                way("a transaction", (redis, key) -> {
                    redis.multi();
                    redis.del(key);
                    redis.exec();
                }));
    }

    private static Arguments way(String name, BiConsumer<RedisCommands<String, String>, String> freeing) {
        return Arguments.argumentSet(name, freeing);
    }

    @ParameterizedTest
    @MethodSource("waysToFreeAKey")
    @Tag("slow")
    @Tag("versions")
    void keyThatAForeignClientFreesIsHadSoonWithAnExpiryOrWithout(
            BiConsumer<RedisCommands<String, String>, String> freeing) {
        for (SetArgs args : List.of(SetArgs.Builder.px(LongWait.HOUR.toMillis()), new SetArgs())) {
            FIXTURE.redis().set(key, "foreign", args);
            LongWait wait = LongWait.parked(locks, key);

            freeing.accept(FIXTURE.redis(), key);

            RedisLock lock = wait.lock();
            assertThat(FIXTURE.redis().get(key)).isEqualTo(lock.value());
            assertThat(lock.release().block(Await.PATIENCE)).isTrue();
        }
    }

    @Test
    void keyOfACrashedHolderIsHadWhenItExpires() {
        FIXTURE.put(key, "crashed", Duration.ofMillis(300));
        LongWait wait = LongWait.begin(locks, key);

        wait.endWithALock();
    }

    @Test
    void keyThatIsOverwrittenIsWatchedOn() {
        FIXTURE.put(key, "foreign", LongWait.HOUR);
        LongWait wait = LongWait.parked(locks, key);

        for (int owner = 0; owner < 10; owner++) {
            FIXTURE.put(key, "foreign-" + owner, LongWait.HOUR.plusMinutes(owner));
            LocksFixture.settle(locks, "unused");
        }
        assertThat(wait.isOver()).isFalse();
        FIXTURE.redis().del(key);

        wait.endWithALock();
    }

    /** More than its schedule has retries. */
    @Test
    void changesThatLeaveTheKeyBusyUseUpNoRetry() {
        EventLog events = new EventLog();
        ReactiveRedisLocks listening = FIXTURE.locks(builder -> builder.listener(events));
        FIXTURE.put(key, "foreign", LongWait.HOUR);
        LongWait wait = LongWait.parked(listening, key);

        for (int attempt = 2; attempt < 10; attempt++) {
            String tried = "busyAttempt " + attempt;
            FIXTURE.put(key, "foreign", LongWait.HOUR.plusMinutes(attempt));
            events.await(tried);
        }
        FIXTURE.redis().del(key);

        wait.endWithALock();
    }

    @ParameterizedTest
    @ValueSource(strings = {"plain", "{tag}:key", "with spaces \"quoted\"\r\n", "Schlüssel-ключ-鍵-🔒", "\u0000"})
    void namesAndPrefixesOfAllKindsAreUnderstood(String name) {
        ReactiveRedisLocks prefixed = FIXTURE.locks(builder -> builder.keyPrefix("préfixe:"));
        FIXTURE.put("préfixe:" + name, "foreign", LongWait.HOUR);
        LongWait wait = LongWait.parked(prefixed, name);

        FIXTURE.redis().del("préfixe:" + name);

        wait.endWithALock();
    }

    @Test
    void keyInAnotherDatabaseIsWatchedThere() {
        RedisURI first = RedisURI.create(FIXTURE.server().uri());
        first.setDatabase(1);
        ReactiveRedisLocks inFirst = FIXTURE.locks(builder -> builder.uri(first));
        inFirst.take(key, "by value", LongWait.HOUR).block(Await.PATIENCE);
        LongWait wait = LongWait.parked(inFirst, key);

        var foreign = FIXTURE.client(first, ClientOptions.create()).connect().sync();
        assertThat(foreign.del(key)).isEqualTo(1);

        wait.endWithALock();
    }

    @Test
    void clientThatAsksForResp3IsWatchedLikeOneThatLeavesItOpen() {
        ReactiveRedisLocks resp3 = FIXTURE.locks(FIXTURE.client(FIXTURE.server().uri(),
                ClientOptions.builder().protocolVersion(ProtocolVersion.RESP3).build()), builder -> builder);
        FIXTURE.put(key, "foreign", LongWait.HOUR);
        LongWait wait = LongWait.parked(resp3, key);

        FIXTURE.redis().del(key);

        wait.endWithALock();
    }

    @Test
    void oneWhoIsFirstAfterOthersGaveUpIsWoken() {
        FIXTURE.put(key, "foreign", LongWait.HOUR);
        LongWait first = LongWait.parked(locks, key);
        LongWait second = LongWait.begin(locks, key);
        LongWait third = LongWait.begin(locks, key);
        first.giveUp();
        second.giveUp();

        FIXTURE.redis().del(key);

        third.endWithALock();
    }

    @Test
    void oneWhoGaveUpLeavesNoAttemptBehind() {
        FIXTURE.put(key, "foreign", LongWait.HOUR);
        LongWait wait = LongWait.parked(locks, key);
        wait.giveUp();
        FIXTURE.resetStats();

        FIXTURE.redis().del(key);
        LocksFixture.settle(locks, "unused");

        assertThat(FIXTURE.attempts()).isZero();
        assertThat(FIXTURE.exists(key)).isFalse();
    }

    // ---- what locks of this library do ------------------------------------------------------------------------------

    @Test
    void releaseAfterTheScriptsWereFlushedWakes() {
        ReactiveRedisLocks others = FIXTURE.locks(builder -> builder);
        RedisLock held = others.acquire(key, LongWait.SCHEDULE).block(Await.PATIENCE);
        LongWait wait = LongWait.parked(locks, key);

        FIXTURE.redis().scriptFlush();
        assertThat(held.release().block(Await.PATIENCE)).isTrue();

        wait.endWithALock();
    }

    @Test
    void anotherProcessThatClosesWakes() {
        ReactiveRedisLocks others = FIXTURE.locks(builder -> builder);
        others.acquire(key, LongWait.SCHEDULE.autoRenew(LongWait.HOUR)).block(Await.PATIENCE);
        LongWait wait = LongWait.parked(locks, key);

        others.close().block(Await.PATIENCE);

        wait.endWithALock();
    }

    @Test
    void renewalsOfTheHolderLeaveTheKeyWatched() {
        ReactiveRedisLocks others = FIXTURE.locks(builder -> builder);
        RedisLock held = others.acquire(key, LongWait.SCHEDULE).block(Await.PATIENCE);
        LongWait wait = LongWait.parked(locks, key);

        for (int minutes = 2; minutes < 5; minutes++) {
            assertThat(held.extend(Duration.ofMinutes(minutes)).block(Await.PATIENCE)).isTrue();
            LocksFixture.settle(locks, "unused");
        }
        assertThat(held.release().block(Await.PATIENCE)).isTrue();

        wait.endWithALock();
    }

    @Test
    void releaseOfAHandleOfTheSameLocksWakes() {
        RedisLock held = locks.acquire(key, LongWait.SCHEDULE).block(Await.PATIENCE);
        LongWait wait = LongWait.parked(locks, key);

        assertThat(held.release().block(Await.PATIENCE)).isTrue();

        wait.endWithALock();
    }

    /** The server does not tell a connection what it did itself. */
    @Test
    void releaseByValueOnTheSameLocksWakes() {
        FIXTURE.put(key, "by value", LongWait.HOUR);
        LongWait wait = LongWait.parked(locks, key);

        assertThat(locks.release(key, "by value").block(Await.PATIENCE)).isTrue();

        wait.endWithALock();
    }

    /** As before, and it is the end of the lease that changes. */
    @Test
    void leaseThatIsShortenedByValueOnTheSameLocksIsHadAtItsEnd() {
        FIXTURE.put(key, "by value", LongWait.HOUR);
        LongWait wait = LongWait.parked(locks, key);

        assertThat(locks.extend(key, "by value", Duration.ofMillis(100)).block(Await.PATIENCE)).isTrue();

        wait.endWithALock();
    }

    @Test
    void takenKeyOfTheSameLocksIsHadWhenItExpires() {
        assertThat(locks.take(key, "by value", Duration.ofMillis(300)).block(Await.PATIENCE)).isTrue();
        LongWait wait = LongWait.begin(locks, key);

        wait.endWithALock();
    }

    @Test
    void scopedWorkThatWaitsIsWokenToo() {
        FIXTURE.put(key, "foreign", LongWait.HOUR);
        var worked = locks.withLock(key, LongWait.SCHEDULE, lock -> Mono.just("worked")).toFuture();
        LocksFixture.settle(locks, "unused");

        FIXTURE.redis().del(key);

        assertThat(Mono.fromFuture(worked).block(Await.PATIENCE)).isEqualTo("worked");
    }

    @Test
    void allWhoWaitInOneProcessHaveTheirTurn() {
        FIXTURE.put(key, "foreign", LongWait.HOUR);
        var worked = Flux.range(0, 50)
                .flatMap(caller -> locks.withLock(key, LongWait.SCHEDULE, lock -> Mono.just(caller)), 50)
                .collectList().toFuture();
        LocksFixture.settle(locks, "unused");

        FIXTURE.redis().del(key);

        assertThat(Mono.fromFuture(worked).block(Await.PATIENCE)).hasSize(50);
    }

    /** No retry is due for an hour, so the release itself causes the one attempt. */
    @Test
    void lockPassesBetweenProcessesWithOneAttempt() {
        ReactiveRedisLocks others = FIXTURE.locks(builder -> builder);
        // A connection's second acquisition tries SET NX GET. Redis 6.2 refuses that, which would count as an attempt.
        others.withLock(FIXTURE.freshKey(), Mono::just).repeat(1).blockLast(Await.PATIENCE);
        RedisLock held = locks.acquire(key, LongWait.SCHEDULE).block(Await.PATIENCE);
        LongWait wait = LongWait.parked(others, key);
        LocksFixture.settle(others, "unused"); // it has joined the queue
        FIXTURE.resetStats();

        held.release().block(Await.PATIENCE);
        RedisLock lock = wait.lock();

        assertThat(FIXTURE.attempts()).isOne();
        lock.release().block(Await.PATIENCE);
    }
}
