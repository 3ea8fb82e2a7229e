package io.redislock.reactor.holding;

import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.Disposable;
import reactor.test.StepVerifier;

import static org.assertj.core.api.Assertions.assertThat;

/** Giving back a lock by its handle. */
class RedisLockReleaseTest {

    private static final Duration EXPIRY = Duration.ofSeconds(60);

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn("appendonly yes", "appendfsync always")
            .withNewLocksForEachTest();

    private final ReactiveRedisLocks locks = FIXTURE.locks();
    private final RedisCommands<String, String> redis = FIXTURE.redis();
    private final String key = FIXTURE.freshKey();
    private final RedisLock lock = locks.acquire(key).block(Await.PATIENCE);

    @Test
    void releaseDeletesTheKeyAndIsTrue() {
        StepVerifier.create(lock.release()).expectNext(true).expectComplete().verify(Await.PATIENCE);

        assertThat(FIXTURE.exists(key)).isFalse();
    }

    @Test
    void releaseIsFalseWhenTheKeyIsGone() {
        redis.del(key);

        StepVerifier.create(lock.release()).expectNext(false).expectComplete().verify(Await.PATIENCE);
    }

    @Test
    void releaseIsFalseWhenAnotherHasTheKeyAndLeavesItAlone() {
        FIXTURE.put(key, "another", EXPIRY);

        StepVerifier.create(lock.release()).expectNext(false).expectComplete().verify(Await.PATIENCE);
        assertThat(redis.get(key)).isEqualTo("another");
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void releaseAfterTheDeadlineStillDeletesAKeyThatTheServerKept() {
        RedisLock brief = FIXTURE.acquireBriefly(key + ":brief", Duration.ofSeconds(2));
        redis.set(brief.key(), brief.value());
        Await.until("the deadline", () -> !brief.isAcquired());

        assertThat(brief.release().block()).isTrue();
        assertThat(FIXTURE.exists(brief.key())).isFalse();
    }

    @Test
    void nothingIsSentBeforeASubscription() {
        lock.release();

        LocksFixture.settle(locks, FIXTURE.freshKey());
        assertThat(redis.get(key)).isEqualTo(lock.value());
        assertThat(lock.isAcquired()).isTrue();
    }

    @Test
    void laterReleasesReplayTheFirstOutcomeAndReleaseNothing() {
        assertThat(lock.release().block()).isTrue();
        FIXTURE.put(key, lock.value(), EXPIRY);

        assertThat(lock.release().block()).isTrue();
        assertThat(lock.release().block()).isTrue();
        LocksFixture.settle(locks, FIXTURE.freshKey());
        assertThat(FIXTURE.exists(key)).isTrue();
    }

    @Test
    void laterReleasesReplayAlsoTheOutcomeFalse() {
        redis.del(key);
        assertThat(lock.release().block()).isFalse();
        FIXTURE.put(key, lock.value(), EXPIRY);

        assertThat(lock.release().block()).isFalse();
        LocksFixture.settle(locks, FIXTURE.freshKey());
        assertThat(FIXTURE.exists(key)).isTrue();
    }

    @Test
    void cancellingDoesNotStopIt() {
        lock.release().subscribe().dispose();

        assertThat(lock.isAcquired()).isFalse();
        Await.until("the key is released", () -> !FIXTURE.exists(key));
        assertThat(lock.release().block(Await.PATIENCE)).isTrue();
    }

    @Test
    void cancellingWhileTheServerIsPausedDoesNotStopItEither() {
        FIXTURE.server().pause();
        Disposable releasing = lock.release().subscribe();
        releasing.dispose();

        FIXTURE.server().resume();

        Await.until("the key is released", () -> !FIXTURE.exists(key));
    }

    @Test
    void releaseThatIsNotAnsweredInTimeIsFalseWithoutErrorAndGoesOnInTheBackground() {
        RedisLock impatient = acquireImpatiently();
        FIXTURE.server().pause();

        assertThat(impatient.release().block(Await.PATIENCE)).isFalse();
        assertThat(impatient.isAcquired()).isFalse();
        FIXTURE.server().resume();

        Await.until("the key is released", () -> !FIXTURE.exists(impatient.key()));
        assertThat(impatient.release().block()).as("replays the first outcome").isFalse();
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void releaseOnAServerThatIsDownIsFalseInTimeWithoutErrorAndGoesOnUntilItIsBack() {
        String other = FIXTURE.freshKey();
        FIXTURE.put(other, "another", EXPIRY);
        RedisLock impatient = acquireImpatiently();
        FIXTURE.server().kill();

        assertThat(impatient.release().block(Await.PATIENCE)).isFalse();
        FIXTURE.restartServer();

        Await.until("the key is released", () -> !FIXTURE.exists(impatient.key()));
        assertThat(redis.get(other)).as("the server has kept its data").isEqualTo("another");
    }

    private RedisLock acquireImpatiently() {
        return LocksFixture.acquire(locks, FIXTURE.freshKey(), LocksFixture.IMPATIENT);
    }
}
