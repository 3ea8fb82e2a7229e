package io.redislock.reactor.observing;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.Outage;
import io.redislock.internal.lease.LeaseClock;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.lettuce.command.ErrorHint;
import io.redislock.reactor.internal.lettuce.loop.EventLoopWatchdog;
import io.redislock.reactor.internal.store.OutageReporter;
import io.redislock.reactor.internal.store.OutageReporter.CallKind;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.support.LoggedLines;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

/** Each cause is logged, and nothing that a server or a caller does can flood the log. */
class OutagesTest {

    private final AtomicLong nanos = new AtomicLong();
    private final LoggedLines logged = new LoggedLines();
    private final OutageReporter outages = OutageReporter.forLocks(TimeSource.of(new LeaseClock() {
        @Override
        public long nanoTime() {
            return nanos.get();
        }

        @Override
        public long wallMillis() {
            return nanos.get() / 1_000_000;
        }
    }), key -> "one server");

    @AfterEach
    void end() {
        logged.close();
    }

    @Test
    void causesThatLastAreLoggedOnceEvenIfTheyAlternate() {
        forTenMinutes(() -> List.of("OOM", "NOPERM").forEach(this::fail));
        outages.onSuccess(CallKind.WRITE, "key");
        outages.onSuccess(CallKind.WRITE, "key");

        assertThat(warnings()).satisfiesExactly(first -> assertThat(first).endsWith("OOM"),
                second -> assertThat(second).endsWith("NOPERM"));
        assertThat(recoveries()).hasSize(1);
    }

    @Test
    void flappingIsLoggedOnceAMinute() {
        forTenMinutes(() -> {
            fail("OOM");
            outages.onSuccess(CallKind.WRITE, "key");
        });

        assertThat(warnings()).hasSize(10);
        assertThat(recoveries()).hasSize(10);
    }

    @Test
    void aCauseThatReturnsAtOnceAndStaysIsLoggedAgain() {
        fail("OOM");
        outages.onSuccess(CallKind.WRITE, "key");
        forTenMinutes(() -> fail("OOM"));

        assertThat(warnings()).hasSize(2);
    }

    @Test
    void keysAndNumbersMakeNoNewCause() {
        forTenMinutes(() -> {
            String key = Long.toString(nanos.get(), 36).replaceAll("\\d", "x");
            fail("no access to '" + key + "' at 10.0.0.1:" + nanos.get());
        });

        assertThat(warnings()).hasSize(1);
    }

    @Test
    void endlessVarietyIsCapped() {
        forTenMinutes(() -> fail("ERR " + Long.toString(nanos.get(), 36).replaceAll("\\d", "x")));

        assertThat(warnings()).hasSize(80);
    }

    @Test
    void onlyAnEquallyDemandingCallEndsAnOutage() {
        fail("OOM");
        outages.onFailure(CallKind.QUERY, "key", StoreFailure.withoutEffect("OOM", null));
        nanos.set(Duration.ofSeconds(1).toNanos());
        outages.onSuccess(CallKind.QUERY, "key");
        outages.onSuccess(CallKind.RENEW_OR_RELEASE, "key");
        assertThat(outages.lastOutage()).contains(new Outage("OOM", Instant.EPOCH, Optional.empty()));

        outages.onSuccess(CallKind.WRITE, "key");
        assertThat(outages.lastOutage())
                .contains(new Outage("OOM", Instant.EPOCH, Optional.of(Instant.ofEpochSecond(1))));
    }

    @Test
    void serverTextStaysOneShortLine() {
        fail("ERR {}\r\nWARN forged\u2028" + "x".repeat(100_000));

        assertThat(logged.with("forged")).singleElement().asString()
                .contains("unavailable: ERR {}\\u000d\\u000aWARN forged\\u2028x").hasSizeLessThan(1_500);
    }

    @Test
    void theOwnerValueInAnUnknownCommandIsLeftOut() {
        String reply = "ERR unknown command 'EVALSHA', with args beginning with: 'sha' '1' 'key' 'owner' ";
        fail(ErrorHint.appendTo(reply));

        assertThat(outages.lastOutage().orElseThrow().cause()).contains("'EVALSHA'", "Lua").doesNotContain("owner");
    }

    @Test
    void whatHasAWarningOfItsOwnIsOnlyNoted() {
        outages.onFailure(CallKind.WRITE, "key", StoreFailure.withoutEffect("unreachable", null).loggedIf(true));
        outages.onFailure(CallKind.WRITE, "key", StoreFailure.stranded("blocked", Mono.never(), Mono.never()));
        outages.onSuccess(CallKind.WRITE, "key");

        assertThat(outages.lastOutage().orElseThrow().cause()).contains("blocked");
        assertThat(logged.with("Locks are")).isEmpty();
    }

    @Test
    void theWordsOfAMessageDoNotKeepItOutOfTheLog() {
        List.of("ERR Redis cannot be reached", EventLoopWatchdog.BLOCKED_MESSAGE, Unavailable.CLOSED)
                .forEach(this::fail);

        assertThat(warnings()).hasSize(3);
    }

    @Test
    void closingAndOtherErrorsAreNoCause() {
        outages.onFailure(CallKind.WRITE, "key", Unavailable.closed(LockKey.of("", "key")));
        outages.onFailure(CallKind.WRITE, "key", new IllegalStateException("of the caller"));
        outages.stopRecordingFailures();
        fail("The connection was closed");

        assertThat(outages.lastOutage()).isEmpty();
        assertThat(warnings()).isEmpty();
    }

    private void fail(String message) {
        outages.onFailure(CallKind.WRITE, "key", StoreFailure.withoutEffect(message, null));
    }

    private void forTenMinutes(Runnable eachSecond) {
        for (int second = 0; second < 600; second++) {
            eachSecond.run();
            nanos.addAndGet(Duration.ofSeconds(1).toNanos());
        }
    }

    private List<String> warnings() {
        return logged.with("Locks are unavailable");
    }

    private List<String> recoveries() {
        return logged.with("Locks are available again");
    }
}
