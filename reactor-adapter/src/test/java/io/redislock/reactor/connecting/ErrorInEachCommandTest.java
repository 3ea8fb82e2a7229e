package io.redislock.reactor.connecting;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.protocol.ProtocolVersion;
import io.redislock.LockInfo;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.FencedWrites;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LongWait;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import reactor.core.publisher.Mono;

/**
 * Runs each use of the library once for every command that it sends, and a proxy answers that command with an error
 * that Redis does not have. Each call has its true result or an unknown outcome, no lease stays, and the mode returns.
 */
@Tag("slow")
class ErrorInEachCommandTest {

    private static final LockOptions OPTIONS = LocksFixture.PATIENT.waitAtMost(Await.PATIENCE);

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn();

    private record Run(RedisClient client, ReactiveRedisLocks locks, ReactiveRedisLocks rival, String key) {
    }

    static Stream<Arguments> cases() {
        return Stream.<Named<Consumer<Run>>>of(
                        Named.of("lock", run -> hold(run, OPTIONS)),
                        Named.of("fenced lock", run -> hold(run, OPTIONS.fenced())),
                        Named.of("permit", run -> hold(run, OPTIONS.permits(2))),
                        Named.of("waiting", ErrorInEachCommandTest::waitForTheRival),
                        Named.of("by value", ErrorInEachCommandTest::byValue),
                        Named.of("fenced writes", ErrorInEachCommandTest::write))
                .flatMap(use -> Stream.of(ProtocolVersion.values()).flatMap(protocol -> Stream.of(
                        Named.of("passed on", true), Named.of("dropped", false))
                        .map(passOn -> Arguments.of(use, protocol, passOn))));
    }

    /** RESP3 has tracking, and RESP2 has Pub/Sub instead. */
    @ParameterizedTest
    @MethodSource("cases")
    void noLeaseStaysAndNoOutcomeIsMisreported(Consumer<Run> use, ProtocolVersion protocol, boolean passOn) {
        String mode = protocol == ProtocolVersion.RESP3 ? "client tracking" : "Pub/Sub";
        ClientOptions options = ClientOptions.builder().protocolVersion(protocol).build();
        FaultProxy proxy = FIXTURE.proxy();
        RedisURI uri = RedisURI.create(proxy.uri());
        uri.setTimeout(Await.PATIENCE); // for the fenced writes
        RedisClient client = FIXTURE.client(uri, options);
        ReactiveRedisLocks rival = connect(FIXTURE.client(FIXTURE.server().uri(), options), mode);
        for (int position = 1; true; position++) {
            ReactiveRedisLocks locks = connect(client, mode);
            FIXTURE.redis().scriptFlush();
            AtomicInteger left = new AtomicInteger(position);
            AtomicReference<String> hit = new AtomicReference<>("");
            proxy.answerWithError("ERR internal error", passOn, command -> !isHandshake(command)
                    && left.decrementAndGet() == 0 && hit.compareAndSet("", command));
            try {
                // The first time loads the scripts and finds out which plain commands can replace them.
                use.accept(new Run(client, locks, rival, FIXTURE.freshKey()));
                use.accept(new Run(client, locks, rival, FIXTURE.freshKey()));
                Await.until("the mode is " + mode, () -> locks.notifications().startsWith(mode));
            } catch (AssertionError | RuntimeException wrong) {
                throw new AssertionError("After an error for " + hit + ": " + wrong, wrong);
            }
            proxy.reset();
            locks.close().block(Await.PATIENCE);
            if (left.get() > 0) {
                assertThat(position).as("commands that were answered with an error").isGreaterThan(4);
                return;
            }
        }
    }

    /** Lettuce's own commands. */
    private static boolean isHandshake(String command) {
        return command.matches("(HELLO|PING|CLIENT (SETINFO|MAINT)).*");
    }

    private static ReactiveRedisLocks connect(RedisClient client, String mode) {
        ReactiveRedisLocks locks = FIXTURE.locks(client, builder -> builder.closeTimeout(Duration.ZERO));
        Await.until("the mode is " + mode, () -> locks.notifications().startsWith(mode));
        return locks;
    }

    private static void hold(Run run, LockOptions options) {
        known(run.locks.acquireOrFail(run.key, options)).ifPresent(lock -> {
            assertThat(FIXTURE.exists(run.key)).isTrue();
            assertTrueOrUnknown(lock.extend(LongWait.HOUR));
            release(lock);
        });
        awaitFree(run);
    }

    private static void waitForTheRival(Run run) {
        RedisLock held = run.rival.acquireOrFail(run.key).block(Await.PATIENCE);
        CompletableFuture<RedisLock> waiting = run.locks.acquireOrFail(run.key, OPTIONS).toFuture();
        LocksFixture.settle(run.locks, "unused");
        assertTrueOrUnknown(run.locks.inspect(run.key).map(info -> info.kind() == LockInfo.Kind.EXCLUSIVE));
        assertThat(waiting.isDone() && !waiting.isCompletedExceptionally()).as("a second holder").isFalse();
        release(held);
        known(Mono.fromFuture(waiting)).ifPresent(ErrorInEachCommandTest::release);
        awaitFree(run);
    }

    private static void byValue(Run run) {
        assertTrueOrUnknown(run.locks.take(run.key, "ours", LongWait.HOUR));
        FIXTURE.put(run.key, "ours", LongWait.HOUR);
        assertTrueOrUnknown(run.locks.query(run.key).map("ours"::equals));
        assertTrueOrUnknown(run.locks.extend(run.key, "ours", LongWait.HOUR));
        known(run.locks.release(run.key, "ours")).ifPresent(released -> {
            assertThat(released).isTrue();
            assertThat(FIXTURE.exists(run.key)).isFalse();
        });
    }

    private static void write(Run run) {
        FencedWrites writes = FencedWrites.create(run.client);
        try {
            known(writes.set(run.key, "text", 1)).ifPresent(
                    accepted -> assertThat(accepted && FIXTURE.exists(run.key)).isTrue());
            known(writes.delete(run.key, 2)).ifPresent(
                    accepted -> assertThat(accepted && !FIXTURE.exists(run.key)).isTrue());
        } finally {
            writes.close().block(Await.PATIENCE);
        }
    }

    private static void release(RedisLock lock) {
        lock.release().block(Await.PATIENCE);
        assertThat(lock.lost().blockOptional(Await.PATIENCE)).isEmpty();
    }

    private static void awaitFree(Run run) {
        Await.until("the key is released", () -> !FIXTURE.exists(run.key));
    }

    private static void assertTrueOrUnknown(Mono<Boolean> call) {
        assertThat(known(call)).isNotEqualTo(Optional.of(false));
    }

    /** Empty if the outcome is unknown. Any other failure is a wrong report. */
    private static <T> Optional<T> known(Mono<T> call) {
        return call.single()
                .onErrorComplete(error -> error instanceof LockUnavailableException failure && failure.outcomeUnknown())
                .blockOptional(Await.PATIENCE);
    }
}
