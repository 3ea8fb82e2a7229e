package io.redislock.reactor.connecting;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Disconnects;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

/** Connections that break at the worst moment: the command has run and its reply is lost, or a copy arrives late. */
class ReconnectTest {

    private static final LockOptions ONCE = LocksFixture.PATIENT.retry(0, Duration.ofMillis(1));
    private static final LockOptions IMPATIENT = LocksFixture.IMPATIENT.retry(0, Duration.ofMillis(1));

    private static final Duration LONGER = ONCE.expiry().multipliedBy(5);
    private static final Duration NEVER = Duration.ofHours(1);

    @RegisterExtension
    static final LocksFixture redis = LocksFixture.onAServerOfItsOwn();

    private final String key = redis.freshKey();
    private final FaultProxy proxy = redis.proxy();
    private final RedisClient client = redis.client(proxy.uri(), ClientOptions.create());
    private final ReactiveRedisLocks locks = redis.locks(client, builder -> builder);

    @BeforeEach
    void everythingIsAnswered() {
        locks.take(key, "warm-up", Duration.ofSeconds(60)).block(Await.PATIENCE);
        locks.release(key, "warm-up").block(Await.PATIENCE);
        // The first acquisition finds out that scripts run, the second whether plain commands are possible.
        locks.withLock(key, lock -> Mono.empty()).repeat(1).blockLast(Await.PATIENCE);
    }

    /** lettuce#2309: the command is sent again after the reconnect, and finds its own first copy's key. */
    @Test
    void ownLockIsNotBusyAfterALostReply() {
        proxy.cutOnNextReply(1);

        RedisLock lock = locks.acquire(key, ONCE).block(Await.PATIENCE);

        assertThat(lock).isNotNull();
        assertThat(lock.isAcquired()).isTrue();
        assertThat(redis.redis().get(key)).isEqualTo(lock.value());
        assertThat(lock.release().block(Await.PATIENCE)).isTrue();
        assertThat(redis.redis().get(key)).isNull();
    }

    /** An acquisition has two replies: the key was set, and its expiry. Another owner has the key before the second. */
    @Test
    void lockThatIsLostBetweenTheRepliesToItsAcquisitionIsNotAcquired() {
        Disconnects disconnects = Disconnects.of(client);
        proxy.cutInNextReply("_\r\n".length());
        proxy.refuse(true);
        CompletableFuture<RedisLock> acquiring = locks.acquire(key, ONCE).toFuture();
        disconnects.awaitOne();
        redis.redis().set(key, "foreign");
        proxy.refuse(false);

        assertThat(Mono.fromFuture(acquiring).blockOptional(Await.PATIENCE)).isEmpty();
    }

    /** The first reply is 1, 1 and breaks off in the middle. The second is 0, 1, because one permit is gone by then. */
    @Test
    void commandsThatShareACallGetTheirOwnRepliesAfterAPartialOne() {
        RedisLock deleted = locks.acquire(key, ONCE.permits(2)).block(Await.PATIENCE);
        RedisLock left = locks.acquire(key, ONCE.permits(2).holdAtLeast(Duration.ofMinutes(5))).block(Await.PATIENCE);
        Mono<Boolean> inOneTurn = Mono.zip(deleted.release(), left.release(), (first, second) -> second)
                .doFirst(() -> proxy.cutInNextReply("*2\r\n:1\r\n".length()));

        assertThat(locks.query(key).then(inOneTurn).block(Await.PATIENCE)).isTrue();

        assertThat(left.loss()).isEmpty();
    }

    @Test
    void takeSentTwiceThatFindsAnEqualValueHasAnUnknownOutcome() {
        proxy.cutOnNextReply(1);

        LockUnavailableException unknown = catchThrowableOfType(LockUnavailableException.class,
                () -> locks.take(key, "host-1", Duration.ofSeconds(60)).block(Await.PATIENCE));

        assertThat(unknown.outcomeUnknown()).isTrue();
        assertThat(unknown.key()).isEqualTo(key);
        assertThat(redis.redis().get(key)).isEqualTo("host-1");
    }

    @Test
    void takeSentTwiceThatFindsAnotherValueIsBusy() {
        redis.redis().set(key, "host-2");
        proxy.cutOnNextReply(1);

        assertThat(locks.take(key, "host-1", Duration.ofSeconds(60)).block(Await.PATIENCE)).isFalse();
    }

    @Test
    void releaseByValueSentTwiceThatFindsNoKeyHasAnUnknownOutcome() {
        locks.take(key, "host-1", Duration.ofSeconds(60)).block(Await.PATIENCE);
        proxy.cutOnNextReply(1);

        LockUnavailableException unknown = catchThrowableOfType(LockUnavailableException.class,
                () -> locks.release(key, "host-1").block(Await.PATIENCE));

        assertThat(unknown.outcomeUnknown()).isTrue();
        assertThat(redis.redis().get(key)).isNull();
    }

    @Test
    void releaseOfAHandleWhoseReplyWasLostIsUnconfirmedAndNoError() {
        RedisLock lock = locks.acquire(key, ONCE).block(Await.PATIENCE);
        proxy.cutOnNextReply(1);

        assertThat(lock.release().block(Await.PATIENCE)).isFalse();
        assertThat(redis.redis().get(key)).isNull();
    }

    @Test
    void extensionWhoseReplyWasLostIsRepeated() {
        RedisLock lock = locks.acquire(key, ONCE).block(Await.PATIENCE);
        proxy.cutOnNextReply(1);

        assertThat(lock.extend(LONGER).block(Await.PATIENCE)).isTrue();
        assertThat(redis.redis().pttl(key)).isGreaterThan(ONCE.expiry().toMillis());
        assertThat(lock.remaining()).isGreaterThan(ONCE.expiry());
        lock.release().block(Await.PATIENCE);
    }

    /** Seen on a real server: acquire, release, then the first socket's copy of the acquire. */
    @Test
    void lateCopyOfAnAcquisitionIsReleasedToo() {
        long before = redis.attempts();
        proxy.orphanRequests(Duration.ofMillis(200));
        RedisLock lock = locks.acquire(key, ONCE).block(Await.PATIENCE);
        assertThat(lock.release().block(Await.PATIENCE)).isTrue();

        Await.until("both copies have run, and the key is free",
                () -> redis.attempts() >= before + 2 && redis.redis().exists(key) == 0);
    }

    /** It was busy at the second try, and its first copy comes when the key is free. */
    @Test
    void lateCopyOfABusyAcquisitionIsReleasedToo() {
        redis.redis().set(key, "foreign");
        long before = redis.attempts();
        proxy.orphanRequests(Duration.ofMillis(200));
        assertThat(locks.acquire(key, ONCE).blockOptional(Await.PATIENCE)).isEmpty();
        redis.redis().del(key);

        Await.until("both copies have run, and the key is free",
                () -> redis.attempts() >= before + 2 && redis.redis().exists(key) == 0);
    }

    /** A lease was extended, then a copy of its acquisition arrives: it must not shorten. */
    @Test
    void lateCopyOfAnAcquisitionDoesNotShortenAnExtendedLease() {
        proxy.orphanRequests(Duration.ofMillis(200));
        long before = redis.attempts();
        RedisLock lock = locks.acquire(key, ONCE).block(Await.PATIENCE);
        assertThat(lock.extend(LONGER).block(Await.PATIENCE)).isTrue();

        Await.until("both copies and the extension, which reads the remaining time twice, have run",
                () -> redis.attempts() >= before + 4);
        assertThat(redis.redis().pttl(key)).isGreaterThan(ONCE.expiry().toMillis());
        lock.release().block(Await.PATIENCE);
    }

    @Test
    void acquisitionThatTimedOutIsReleasedWhenItsReplyComes() {
        proxy.delayReplies(NEVER);

        LockUnavailableException unknown = catchThrowableOfType(LockUnavailableException.class,
                () -> locks.acquire(key, IMPATIENT).block(Await.PATIENCE));

        assertThat(unknown.outcomeUnknown()).isTrue();
        assertThat(redis.redis().exists(key)).isEqualTo(1);
        proxy.reset();
        Await.until("it is released", () -> redis.redis().exists(key) == 0);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void takeThatTimedOutIsGivenBackWhenItsReplyComes() {
        ReactiveRedisLocks impatient = redis.locks(client, builder -> builder.defaults(IMPATIENT));
        proxy.delayReplies(NEVER);

        LockUnavailableException unknown = catchThrowableOfType(LockUnavailableException.class,
                () -> impatient.take(key, "host-1", Duration.ofSeconds(60)).block(Await.PATIENCE));

        assertThat(unknown.outcomeUnknown()).isTrue();
        proxy.reset();
        Await.until("it is given back", () -> redis.redis().exists(key) == 0);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void acquisitionThatCouldNotBeSentInTimeIsNeverSent() {
        Disconnects disconnects = Disconnects.of(client);
        proxy.refuse(true);
        proxy.cut();
        disconnects.awaitOne();
        long before = redis.attempts();

        LockUnavailableException unsent = catchThrowableOfType(LockUnavailableException.class,
                () -> locks.acquire(key, IMPATIENT).block(Await.PATIENCE));
        assertThat(unsent.outcomeUnknown()).isFalse();

        proxy.refuse(false);
        assertThat(locks.query(key).retry().blockOptional(Await.PATIENCE)).isEmpty();
        assertThat(redis.attempts()).isEqualTo(before);
    }

    @Test
    void tokensAreDrawnAnewAfterAReconnect() {
        String before = randomPartOfANewToken();
        proxy.cut();

        Await.until("the random part differs", () -> !randomPartOfANewToken().equals(before));
    }

    private String randomPartOfANewToken() {
        RedisLock lock = locks.acquire(key, ONCE).block(Await.PATIENCE);
        lock.release().block(Await.PATIENCE);
        return lock.value().substring(0, 20);
    }
}
