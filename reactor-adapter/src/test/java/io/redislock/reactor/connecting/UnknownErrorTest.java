package io.redislock.reactor.connecting;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.protocol.ProtocolVersion;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LongWait;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;

/** An error that Redis does not have may be a passing fault, or a refusal in the words of another server. */
@Tag("slow")
@Tag("versions")
class UnknownErrorTest {

    private static final String ERROR = "ERR internal error";

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn();

    private final FaultProxy proxy = FIXTURE.proxy();
    private final String key = FIXTURE.freshKey();
    private final AtomicInteger seen = new AtomicInteger();

    @Test
    void takeLeavesItsKeyToExpire() {
        ReactiveRedisLocks locks = connect(ProtocolVersion.RESP3, "client tracking");
        FIXTURE.loadScripts();
        proxy.answerWithError(ERROR, true, first(1, "EVALSHA"));

        assertOutcomeUnknown(locks.take(key, "ours", LongWait.HOUR));

        locks.close().block(Await.PATIENCE);
        assertThat(FIXTURE.redis().get(key)).isEqualTo("ours");
    }

    @Test
    void acquisitionThatRunsAfterItsCleanUpIsReleasedToo() {
        ReactiveRedisLocks locks = connect(ProtocolVersion.RESP3, "client tracking");
        FIXTURE.loadScripts();
        CompletableFuture<String> token = new CompletableFuture<>();
        // EVALSHA sha 1 key token, and for the acquisition an expiry
        Pattern release = Pattern.compile("EVALSHA \\S+ 1 " + key + " (\\S+)");
        proxy.answerWithError(ERROR, false, command -> {
            Matcher releasing = release.matcher(command);
            if (releasing.matches() && seen.incrementAndGet() == 2) {
                proxy.blackhole(true);
                token.complete(releasing.group(1));
            }
            return !releasing.matches() && command.contains(key);
        });

        assertOutcomeUnknown(locks.acquire(key));

        Await.until("the release is repeated", token::isDone);
        FIXTURE.put(key, token.join(), LongWait.HOUR); // as the late copy would
        proxy.blackhole(false);
        Await.until("the key is released", () -> !FIXTURE.exists(key));
    }

    @ParameterizedTest
    @CsvSource({"RESP3, CLIENT TRACKING, client tracking", "RESP2, PUBLISH, Pub/Sub", "RESP2, SUBSCRIBE, Pub/Sub",
        "RESP2, UNSUBSCRIBE, Pub/Sub"})
    void errorWhileConnectingDoesNotSettleTheMode(ProtocolVersion protocol, String command, String mode) {
        proxy.answerWithError(ERROR, true, first(1, command));

        assertIsWoken(connect(protocol, mode), connect(protocol, mode));

        assertThat(seen).hasValueGreaterThan(2);
    }

    @Test
    void trackingThatAlwaysFailsIsReplacedByPubSub() {
        proxy.answerWithError(ERROR, false, command -> command.startsWith("CLIENT TRACKING"));

        assertIsWoken(connect(ProtocolVersion.RESP3, "Pub/Sub"), connect(ProtocolVersion.RESP3, "Pub/Sub"));
    }

    @ParameterizedTest
    @CsvSource({"false, 1", "true, 5"})
    void releaseStillPublishes(boolean publishedBefore, int errors) {
        ReactiveRedisLocks holder = connect(ProtocolVersion.RESP2, "Pub/Sub");
        if (publishedBefore) {
            cycle(holder);
        }
        proxy.answerWithError(ERROR, false, first(errors, " redislock:" + key + " "));

        assertIsWoken(holder, connect(ProtocolVersion.RESP2, "Pub/Sub"));

        assertThat(seen).hasValueGreaterThan(errors);
        assertThat(holder.notifications()).startsWith("Pub/Sub");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void scriptThatNeverPublishesIsReplacedByThePlainOne(boolean passOn) {
        ReactiveRedisLocks locks = connect(ProtocolVersion.RESP2, "Pub/Sub");
        cycle(connect(ProtocolVersion.RESP2, "Pub/Sub")); // loads the script
        FIXTURE.put(key, "ours", LongWait.HOUR);
        proxy.answerWithError(ERROR, passOn, command -> command.contains(" redislock:" + key + " "));

        if (passOn) {
            assertOutcomeUnknown(locks.release(key, "ours"));
        } else {
            assertThat(locks.release(key, "ours").block(Await.PATIENCE)).isTrue();
        }

        assertThat(FIXTURE.exists(key)).isFalse();
        assertThat(locks.notifications()).startsWith("polling");
    }

    @ParameterizedTest
    @ValueSource(strings = {" NX GET ", "IFEQ"})
    void plainCommandIsUsedAgain(String command) {
        assumeTrue(!command.equals("IFEQ") || Stream.of("DELEX", "DELIFEQ")
                .anyMatch(name -> FIXTURE.redis().commandInfo(name).get(0) != null));
        ReactiveRedisLocks locks = connect(ProtocolVersion.RESP3, "client tracking");
        Set<Integer> failing = Set.of(1, 2, 10); // while it is being tried out, and in use
        proxy.answerWithError(ERROR, false, sent -> sent.contains(command) && failing.contains(seen.incrementAndGet()));

        Await.until("it is sent after the last error", () -> {
            cycle(locks);
            return seen.get() > 10;
        });
    }

    private Predicate<String> first(int errors, String part) {
        return command -> command.contains(part) && seen.incrementAndGet() <= errors;
    }

    private ReactiveRedisLocks connect(ProtocolVersion protocol, String mode) {
        ReactiveRedisLocks locks = FIXTURE.locks(
                FIXTURE.client(proxy.uri(), ClientOptions.builder().protocolVersion(protocol).build()), same -> same);
        Await.until("the mode is " + mode, () -> locks.notifications().startsWith(mode));
        return locks;
    }

    private void cycle(ReactiveRedisLocks locks) {
        assertThat(locks.acquireOrFail(key).flatMap(RedisLock::release).block(Await.PATIENCE)).isTrue();
    }

    private void assertIsWoken(ReactiveRedisLocks holder, ReactiveRedisLocks waiter) {
        RedisLock held = holder.acquireOrFail(key).block(Await.PATIENCE);
        LongWait wait = LongWait.parked(waiter, key);
        assertThat(held.release().block(Await.PATIENCE)).isTrue();
        wait.endWithALock();
    }

    private static void assertOutcomeUnknown(Mono<?> call) {
        assertThatThrownBy(() -> call.block(Await.PATIENCE)).isInstanceOfSatisfying(LockUnavailableException.class,
                unavailable -> assertThat(unavailable.outcomeUnknown()).isTrue());
    }
}
