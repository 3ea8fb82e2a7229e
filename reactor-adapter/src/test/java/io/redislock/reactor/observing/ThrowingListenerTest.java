package io.redislock.reactor.observing;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.redislock.LockListener;
import io.redislock.LockLostException;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.micrometer.MicrometerLockListener;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Mono;
import reactor.test.StepVerifier;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

/** A listener that throws at everything changes no result and no release, and the next one is told all the same. */
class ThrowingListenerTest {

    private static final Duration MINUTE = Duration.ofSeconds(60);
    private static final LockOptions OPTIONS = LocksFixture.PATIENT.retry(0, MINUTE);

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn();

    private final Set<String> thrownAt = ConcurrentHashMap.newKeySet();
    private final SimpleMeterRegistry registry = new SimpleMeterRegistry();
    private final ReactiveRedisLocks locks = FIXTURE.locks(builder -> builder
            .defaults(OPTIONS).listener(throwing()).listener(new MicrometerLockListener(registry)));
    private final String key = FIXTURE.freshKey();
    private final ByteArrayOutputStream log = new ByteArrayOutputStream();
    private final PrintStream ordinaryErr = System.err;

    @BeforeEach
    void catchTheLog() {
        System.setErr(new PrintStream(log, true, StandardCharsets.UTF_8));
    }

    @AfterEach
    void giveTheLogBack() {
        System.setErr(ordinaryErr);
    }

    @Test
    void resultIsEmittedAndTheKeyReleased() {
        String result = locks.withLock(key, lock -> lock.extend(MINUTE).thenReturn("worked")).block(Await.PATIENCE);

        assertThat(result).isEqualTo("worked");
        assertThat(FIXTURE.exists(key)).isFalse();
        assertLogged("acquired", "extended", "released");
        assertThat(registry.get("redislock.hold").tag("outcome", "released").timer().count()).isEqualTo(1);
        assertThat(registry.get("redislock.held").gauge().value()).isZero();
    }

    @Test
    void busyIsBusyAndTheNextAttemptIsMade() {
        FIXTURE.put(key, "another", MINUTE);

        StepVerifier.create(locks.withLock(key, OPTIONS.retry(1, Duration.ofMillis(1)), lock -> Mono.just("worked")))
                .expectErrorSatisfies(error -> assertThat(error)
                        .isInstanceOfSatisfying(LockNotAcquiredException.class,
                                busy -> assertThat(busy.attempts()).isEqualTo(2)))
                .verify(Await.PATIENCE);

        assertLogged("busyAttempt", "waiting", "waitEnded", "notAcquired");
    }

    @Test
    void cancelledWaitIsAbandoned() {
        FIXTURE.put(key, "another", MINUTE);
        locks.acquire(key, OPTIONS.retry(1, MINUTE)).subscribe().dispose();

        Await.until("it is told", () -> thrownAt.contains("abandoned"));
        assertThat(FIXTURE.redis().get(key)).isEqualTo("another");
    }

    @Test
    void errorOfRedisIsUnavailable() {
        FIXTURE.redis().rpush(key, "a list");

        StepVerifier.create(locks.acquire(key)).verifyError(LockUnavailableException.class);

        assertLogged("unavailable");
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void lostLockCancelsItsWork() {
        assertThatThrownBy(() -> locks.withLock(key, OPTIONS.expiry(Duration.ofSeconds(2)).noRenewal(),
                lock -> Mono.never()).block(Await.PATIENCE)).isInstanceOf(LockLostException.class);

        assertLogged("acquired", "lost");
        Await.until("the next listener is told", () -> registry.find("redislock.hold").tag("outcome", "lost").timers()
                .stream().anyMatch(timer -> timer.count() == 1));
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void releaseThatIsNotAnsweredIsRepeated() {
        RedisLock lock = LocksFixture.acquire(locks, key, LocksFixture.IMPATIENT);
        FIXTURE.server().pause();
        assertThatThrownBy(() -> lock.extend(MINUTE).block(Await.PATIENCE))
                .isInstanceOf(LockUnavailableException.class);
        assertThat(lock.release().block(Await.PATIENCE)).isFalse();

        FIXTURE.server().resume();

        Await.until("the key is deleted", () -> !FIXTURE.exists(key));
        assertLogged("suspect", "releaseFailed", "released");
    }

    private void assertLogged(String... events) {
        for (String event : events) {
            Await.until("the log has " + event,
                    () -> log.toString(StandardCharsets.UTF_8).contains("IllegalStateException: thrown at " + event));
        }
        assertThat(thrownAt).contains(events);
        assertThat(log.toString(StandardCharsets.UTF_8))
                .contains("WARN io.redislock.LockListener - A lock listener threw");
    }

    private LockListener throwing() {
        return (LockListener) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {LockListener.class},
                (proxy, method, arguments) -> {
                    thrownAt.add(method.getName());
                    throw new IllegalStateException("thrown at " + method.getName());
                });
    }
}
