package io.redislock.reactor.connecting;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.ClientOptions.DisconnectedBehavior;
import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.TimeoutOptions;
import io.lettuce.core.protocol.CommandType;
import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Disconnects;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import java.time.Duration;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

/** A server that is down, or that does not answer: unavailable in time, and nothing is left behind. */
class UnreachableTest {

    private static final Duration EXPIRY = Duration.ofSeconds(60);

    private static final Map<String, BiFunction<ReactiveRedisLocks, String, Mono<?>>> OPERATIONS = new TreeMap<>(Map.of(
            "take", (locks, key) -> locks.take(key, "ours", EXPIRY),
            "release", (locks, key) -> locks.release(key, "ours"),
            "extend", (locks, key) -> locks.extend(key, "ours", EXPIRY),
            "query", (locks, key) -> locks.query(key),
            "acquire", (locks, key) -> locks.acquire(key),
            "withLock", (locks, key) -> locks.withLock(key, lock -> Mono.just("worked")),
            "withLockMany", (locks, key) -> locks.withLockMany(key, lock -> Mono.just("worked")).collectList()));

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn().withNewLocksForEachTest();

    private final String key = FIXTURE.freshKey();

    @Test
    @Tag("slow")
    @Tag("versions")
    void everythingOnAServerThatIsDownEndsInTimeWithAKnownOutcomeAndIsNeverSent() {
        RedisClient client = client(ClientOptions.create());
        ReactiveRedisLocks locks = FIXTURE.locks(client, builder -> builder.defaults(LocksFixture.IMPATIENT));
        Disconnects disconnects = Disconnects.of(client);

        FIXTURE.server().kill();
        disconnects.awaitOne();

        assertThat(failures(locks)).allSatisfy((name, failure) -> {
            assertThat(failure.outcomeUnknown()).isFalse();
            assertThat(failure).hasMessageContaining(key + name).hasMessageMatching(".*(not sent|cannot be reached).*");
            assertThat(failure.key()).isEqualTo(key + name);
        });
        FIXTURE.restartServer();
        awaitAnswer(locks);
        LocksFixture.settle(locks, FIXTURE.freshKey());
        assertThat(FIXTURE.scriptCalls() + FIXTURE.attempts()).as("sent to the new server").isZero();
        assertThat(FIXTURE.redis().dbsize()).isZero();
    }

    /** The options would have them wait for a minute. */
    @Test
    @Tag("slow")
    @Tag("versions")
    void everythingFailsAtOnceWhileTheServerIsKnownToBeAwayAndNothingIsEverBusy() {
        ReactiveRedisLocks locks = FIXTURE.locks(builder -> builder);
        RedisLock held = locks.acquire(key).block(Await.PATIENCE);
        FIXTURE.server().kill();
        Await.until("it is known to last", () -> locks.acquire(FIXTURE.freshKey()).materialize()
                .timeout(Duration.ofMillis(200), Mono.empty()).block(Await.PATIENCE) != null);

        assertThat(failures(locks)).allSatisfy((name, failure) -> {
            assertThat(failure.outcomeUnknown()).isFalse();
            assertThat(failure).hasMessageContaining(key + name).hasMessageContaining("Connection refused");
        });
        assertThatThrownBy(() -> held.extend(EXPIRY).block(Await.PATIENCE))
                .isInstanceOf(LockUnavailableException.class);
        assertThat(held.state()).isEqualTo(LockState.SUSPECT);
        assertThat(held.release().block(Await.PATIENCE)).isFalse();

        FIXTURE.restartServer();
        Await.until("a lock can be had", () -> locks.withLock(key, lock -> Mono.just(true))
                .onErrorReturn(LockUnavailableException.class, false).block(Await.PATIENCE));
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void everythingOnAServerThatDoesNotAnswerEndsInTimeWithAnUnknownOutcomeAndWhatRunsLateIsReleased() {
        runLateAndAreReleased(ClientOptions.create(), LocksFixture.IMPATIENT,
                failure -> assertThat(failure).hasMessageContaining("within 1000 ms"));
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void clientWithAShorterTimeoutOfItsOwnEndsByThatAndWhatRunsLateIsReleased() {
        TimeoutOptions shorter = TimeoutOptions.enabled(Duration.ofMillis(500));

        runLateAndAreReleased(ClientOptions.builder().timeoutOptions(shorter).build(), LocksFixture.PATIENT,
                failure -> { });
    }

    private void runLateAndAreReleased(ClientOptions options, LockOptions defaults,
            Consumer<LockUnavailableException> andSo) {
        FaultProxy proxy = FIXTURE.proxy();
        ReactiveRedisLocks locks =
                FIXTURE.locks(FIXTURE.client(proxy.uri(), options), builder -> builder.defaults(defaults));
        FIXTURE.loadScripts();
        LocksFixture.settle(locks, key);
        FIXTURE.resetStats();
        proxy.refuse(true); // a new connection could replace this one before the late reply to the take is read
        FIXTURE.server().pause();

        assertThat(failures(locks)).allSatisfy((name, failure) -> {
            assertThat(failure.outcomeUnknown()).isTrue();
            assertThat(failure).hasMessageContaining(key + name);
            andSo.accept(failure);
        });
        FIXTURE.server().resume();

        awaitAnswer(locks);
        assertThat(FIXTURE.calls("set")).as("take, acquire, withLock and withLockMany ran late").isEqualTo(4);
        Await.until("their keys are released", () -> FIXTURE.redis().dbsize() == 0);
        assertThat(FIXTURE.calls("del")).isEqualTo(4);
    }

    /** Redis has answered, and the thread that should read it waits for that. */
    @Test
    @Tag("slow")
    void workThatBlocksTheEventLoopIsSaidToDoSo() {
        ReactiveRedisLocks locks = FIXTURE.locksOnAFreshLoop();
        String message = locks.withLock(key, LocksFixture.PATIENT.commandTimeout(Duration.ofSeconds(3)),
                lock -> {
                    CompletableFuture<Boolean> extension = lock.extend(EXPIRY).toFuture();
                    while (!extension.isDone()) {
                        assertThat(extension).isNotCancelled(); // something that BlockHound, unlike block(), allows
                    }
                    return Mono.just(catchThrowable(extension::join).getMessage());
                }).block(Await.PATIENCE);

        assertThat(message).contains(key).contains("event loop").contains("blocked");
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void clientWithALongerTimeoutOfItsOwnEndsByTheCommandTimeout() {
        ReactiveRedisLocks locks = FIXTURE.locks(client(ClientOptions.builder()
                .timeoutOptions(TimeoutOptions.enabled(EXPIRY)).build()), builder -> builder);
        FIXTURE.server().pause();

        assertThatThrownBy(() -> locks.acquire(key, LocksFixture.IMPATIENT).block(Await.PATIENCE))
                .isInstanceOf(LockUnavailableException.class).hasMessageContaining("within 1000 ms");
    }

    /** At once: the options of these calls would have them wait for longer than the test does. */
    @Test
    @Tag("slow")
    @Tag("versions")
    void clientThatRejectsCommandsWhileDisconnectedFailsAtOnceAndWorksAgainLater() {
        RedisClient client = client(ClientOptions.builder()
                .disconnectedBehavior(DisconnectedBehavior.REJECT_COMMANDS).build());
        ReactiveRedisLocks locks = FIXTURE.locks(client, builder -> builder);
        Disconnects disconnects = Disconnects.of(client);
        assertThat(locks.withLock(key, lock -> Mono.just("worked")).block()).isEqualTo("worked");

        FIXTURE.server().kill();
        disconnects.awaitOne();

        assertThat(failures(locks)).allSatisfy((name, failure) -> {
            assertThat(failure.outcomeUnknown()).isFalse();
            assertThat(failure).hasMessageContaining(key + name).hasCauseInstanceOf(Exception.class);
        });
        FIXTURE.restartServer();
        awaitAnswer(locks);
        assertThat(locks.withLock(key, lock -> Mono.just("worked")).block()).isEqualTo("worked");
    }

    /** The options of these calls would have them wait for longer than the test does. */
    @Test
    @Tag("slow")
    @Tag("versions")
    void clientThatDropsCommandsWhenDisconnectedEndsThemWhenItIsConnectedAgain() {
        FaultProxy proxy = FIXTURE.proxy();
        RedisClient client = FIXTURE.client(proxy.uri(), ClientOptions.builder().replayFilter(command -> true).build());
        ReactiveRedisLocks locks = FIXTURE.locks(client, builder -> builder);
        forbidReplacingTheConnection(proxy, locks);

        Mono<Boolean> taking = subscribeAtDisconnect(proxy, client, locks.take(key, "ours", EXPIRY));

        assertThatThrownBy(() -> taking.block(Await.PATIENCE))
                .isInstanceOfSatisfying(LockUnavailableException.class,
                        dropped -> assertThat(dropped.outcomeUnknown()).isFalse())
                .hasMessageContaining("replay filter");
        assertThat(FIXTURE.exists(key)).isFalse();
    }

    /** An acquisition is a command that writes and one that reads: the second alone finds no busy lock. */
    @Test
    @Tag("slow")
    @Tag("versions")
    void lockIsAcquiredAlthoughTheClientHasDroppedItsWrite() {
        FaultProxy proxy = FIXTURE.proxy();
        AtomicInteger drops = new AtomicInteger();
        RedisClient client = FIXTURE.client(proxy.uri(), ClientOptions.builder()
                .replayFilter(command -> command.getType() == CommandType.SET
                        && command.getArgs().toCommandString().startsWith("key<" + key + ">")
                        && drops.incrementAndGet() > 0).build());
        ReactiveRedisLocks locks = FIXTURE.locks(client, builder -> builder);
        forbidReplacingTheConnection(proxy, locks);
        locks.withLock(key, lock -> Mono.empty()).block(Await.PATIENCE); // from now on by plain commands
        LocksFixture.settle(locks, key);

        RedisLock lock = subscribeAtDisconnect(proxy, client, locks.acquire(key, LocksFixture.PATIENT.retry(0, EXPIRY)))
                .block(Await.PATIENCE);

        assertThat(drops).hasValue(1);
        assertThat(lock).as("the acquired lock").isNotNull();
        assertThat(lock.release().block(Await.PATIENCE)).as("the key was ours").isTrue();
    }

    /**
     * Fails the write probe of each further connection, so that Lettuce's own reconnect is the only way back. Otherwise
     * a slow reconnect would be overtaken by a connection that gets all unanswered commands, also the dropped ones.
     */
    private static void forbidReplacingTheConnection(FaultProxy proxy, ReactiveRedisLocks locks) {
        proxy.answerWithError("READONLY You can't write against a read only replica.", false,
                command -> command.startsWith("DEL "));
        awaitAnswer(locks);
    }

    /**
     * Cuts the connection, and returns the outcome of a call that begins at that moment. Lettuce tells the client's
     * listeners when it already applies its replay filter, but before it tells the library, whose next session would
     * begin with scripts.
     */
    private static <T> Mono<T> subscribeAtDisconnect(FaultProxy proxy, RedisClient client, Mono<T> call) {
        CompletableFuture<CompletableFuture<T>> begun = new CompletableFuture<>();
        client.addListener(new RedisConnectionStateListener() {
            @Override
            public void onRedisDisconnected(RedisChannelHandler<?, ?> connection) {
                if (!connection.isClosed() && !begun.isDone()) {
                    begun.complete(call.toFuture());
                }
            }
        });
        proxy.cut();
        return Mono.fromFuture(begun).flatMap(Mono::fromFuture);
    }

    private static RedisClient client(ClientOptions options) {
        return FIXTURE.client(FIXTURE.server().uri(), options);
    }

    private static void awaitAnswer(ReactiveRedisLocks locks) {
        Await.until("the connection answers",
                () -> locks.query(FIXTURE.freshKey()).thenReturn(true).onErrorReturn(false).block());
    }

    /** Of all operations by their name, at the same time and each on a key of its own, which ends with that name. */
    private Map<String, LockUnavailableException> failures(ReactiveRedisLocks locks) {
        Map<String, CompletableFuture<?>> calls = new TreeMap<>();
        OPERATIONS.forEach((name, operation) -> calls.put(name, operation.apply(locks, key + name).toFuture()));
        Map<String, LockUnavailableException> failures = new TreeMap<>();
        calls.forEach((name, call) -> failures.put(name, catchThrowableOfType(LockUnavailableException.class,
                () -> Mono.fromFuture(call).block(Await.PATIENCE))));
        return failures;
    }
}
