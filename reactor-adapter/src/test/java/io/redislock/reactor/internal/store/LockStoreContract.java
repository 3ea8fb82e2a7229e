package io.redislock.reactor.internal.store;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.OwnerTokens;
import io.redislock.internal.protocol.SharedKeyBatch;
import io.redislock.internal.protocol.SharedKeyBatch.ReleaseOrExtension;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.internal.protocol.TakeReply;
import io.redislock.testsupport.Await;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static io.redislock.reactor.support.FencingRequests.forNewToken;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;

/** What every store does. Each store runs it. */
public abstract class LockStoreContract {

    private static final Duration LONG = Duration.ofSeconds(60);
    private static final Duration TIMEOUT = Await.PATIENCE;
    private static final AtomicInteger KEYS = new AtomicInteger();

    private final OwnerTokens tokens = new OwnerTokens(new SecureRandom());

    /** Another one for each test. */
    protected LockKey key;

    /** The store under test. */
    protected abstract LockStore store();

    /** What this key of it holds, whatever it is for; {@code null} when there is none. */
    protected abstract String raw(String anyKey);

    @BeforeEach
    void freshKey() {
        key = LockKey.of("", "contract:" + getClass().getSimpleName() + ":" + KEYS.incrementAndGet());
    }

    @Test
    void absentKeyIsAcquired() {
        OwnerToken token = tokens.next();

        assertThat(acquire(token)).isEqualTo(AcquireReply.ACQUIRED);
        assertThat(value()).isEqualTo(token.value());
    }

    @Test
    void busyAcquisitionTellsTheHoldersRemainingTimeAndChangesNothing() {
        OwnerToken holder = tokens.next();
        acquire(holder);

        AcquireReply reply = acquire(tokens.next());

        assertThat(reply.acquired()).isFalse();
        assertThat(reply.holderRemaining()).isBetween(LONG.minus(Await.PATIENCE), LONG);
        assertThat(value()).isEqualTo(holder.value());
    }

    @Test
    void acquisitionIsIdempotentForItsOwnToken() {
        OwnerToken token = tokens.next();
        acquire(token);

        assertThat(acquire(token)).isEqualTo(AcquireReply.ACQUIRED);
    }

    @Test
    void lateCopyOfAnAcquisitionNeverShortensTheLease() {
        OwnerToken token = tokens.next();
        acquire(token);

        block(store().acquire(key, token, Duration.ofMillis(50), null, TIMEOUT));

        assertThat(acquire(tokens.next()).holderRemaining()).isGreaterThan(LONG.minus(Await.PATIENCE));
    }

    @Test
    void batchAcquiresTheRoomThatItsReleasesMake() {
        assumeThat(store().batches()).isNotNull();
        LockKey permit = key.with(new SharingMode(SharingMode.Kind.PERMITS, 1));
        OwnerToken holder = tokens.next();
        OwnerToken next = tokens.next();
        block(store().acquire(permit, holder, LONG, null, TIMEOUT));
        ReleaseOrExtension release = new ReleaseOrExtension(SharedKeyBatch.ReleaseOrExtensionKind.RELEASE,
                holder.value(), Duration.ZERO);
        SharedKeyBatch batch = new SharedKeyBatch(List.of(release, release), List.of(next, tokens.next()), LONG);

        assertThat(store().batches().runBatch(permit, batch, TIMEOUT).block().reply()).isEqualTo(
                new SharedKeyBatch.Reply(List.of(OwnedReply.DONE, OwnedReply.ABSENT), AcquireReply.admitted(1, false)));
        assertThat(value()).matches("redislock:shared:permits \\d{14}:" + next.value());
    }

    @Test
    void takeIsStrictAlsoForAnEqualValue() {
        assertThat(take("host-1")).isEqualTo(TakeReply.TAKEN);
        assertThat(take("host-1")).isEqualTo(TakeReply.BUSY_WITH_EQUAL_VALUE);
        assertThat(take("host-2")).isEqualTo(TakeReply.BUSY);
        assertThat(value()).isEqualTo("host-1");
    }

    @Test
    void onlyTheOwnerReleases() {
        assertThat(release("host-1")).isEqualTo(OwnedReply.ABSENT);
        take("host-1");
        assertThat(release("host-2")).isEqualTo(OwnedReply.OTHER);
        assertThat(value()).isEqualTo("host-1");
        assertThat(release("host-1")).isEqualTo(OwnedReply.DONE);
        assertThat(value()).isNull();
    }

    @Test
    void evictionDeletesOnlyAGeneratedOwnerValue() {
        assertThat(evict()).isEqualTo(OwnedReply.ABSENT);
        for (String chosen : List.of("host-1", "F".repeat(32), "f".repeat(31), "f".repeat(33))) {
            assertThat(take(chosen)).isEqualTo(TakeReply.TAKEN);
            assertThat(evict()).isEqualTo(OwnedReply.OTHER);
            assertThat(release(chosen)).isEqualTo(OwnedReply.DONE);
        }
        acquire(tokens.next());
        assertThat(evict()).isEqualTo(OwnedReply.DONE);
        assertThat(value()).isNull();
    }

    @Test
    void onlyTheOwnerExtends() {
        assertThat(extend("host-1", LONG)).isEqualTo(OwnedReply.ABSENT);
        take("host-1");
        assertThat(extend("host-2", LONG)).isEqualTo(OwnedReply.OTHER);
        assertThat(extend("host-1", LONG)).isEqualTo(OwnedReply.DONE);
    }

    @Test
    void extensionSetsTheExpiryAlsoToLess() {
        take("host-1");

        extend("host-1", Duration.ofSeconds(20));

        assertThat(acquire(tokens.next()).holderRemaining()).isBetween(Duration.ofSeconds(1), Duration.ofSeconds(20));
    }

    @Test
    void prolongationNeverShortens() {
        take("host-1");

        assertThat(prolong("host-1", Duration.ofMillis(50))).isEqualTo(OwnedReply.DONE);
        assertThat(acquire(tokens.next()).holderRemaining()).isGreaterThan(LONG.minus(Await.PATIENCE));
        assertThat(prolong("host-1", LONG.multipliedBy(2))).isEqualTo(OwnedReply.DONE);
        assertThat(acquire(tokens.next()).holderRemaining()).isGreaterThan(LONG);
        assertThat(prolong("host-2", LONG)).isEqualTo(OwnedReply.OTHER);
    }

    @Test
    void fencedAcquisitionIsOneWithAGreaterTokenEachTime() {
        long first = acquireFenced(tokens.next()).fencingToken();
        assertThat(first).isGreaterThan(1_600_000_000_000_000L).as("microseconds");
        release(value());
        OwnerToken second = tokens.next();

        assertThat(acquireFenced(second).fencingToken()).isGreaterThan(first);
        assertThat(value()).isEqualTo(second.value());
        assertThat(acquire(tokens.next()).acquired()).isFalse();
    }

    @Test
    void busyFencedAcquisitionTellsTheHoldersRemainingTimeAndMintsNothing() {
        acquireFenced(tokens.next());
        String last = companion();

        AcquireReply reply = acquireFenced(tokens.next());

        assertThat(reply.acquired()).isFalse();
        assertThat(reply.holderRemaining()).isBetween(LONG.minus(Await.PATIENCE), LONG);
        assertThat(companion()).isEqualTo(last);
    }

    @Test
    void copyOfAFencedAcquisitionFindsItsTokenAndNeverShortensTheLease() {
        OwnerToken token = tokens.next();
        AcquireReply first = acquireFenced(token);

        AcquireReply copy = block(store().acquire(key, token, Duration.ofMillis(50), forNewToken(LONG), TIMEOUT))
                .reply();

        assertThat(copy).isEqualTo(first);
        assertThat(acquire(tokens.next()).holderRemaining()).isGreaterThan(LONG.minus(Await.PATIENCE));
    }

    @Test
    void fencedProlongationNeverShortensAndOnlyTheOwners() {
        OwnerToken token = tokens.next();
        long fencingToken = acquireFenced(token).fencingToken();

        assertThat(prolongFenced(token.value(), fencingToken, Duration.ofMillis(50))).isEqualTo(OwnedReply.DONE);
        assertThat(acquire(tokens.next()).holderRemaining()).isGreaterThan(LONG.minus(Await.PATIENCE));
        assertThat(prolongFenced(token.value(), fencingToken, LONG.multipliedBy(2))).isEqualTo(OwnedReply.DONE);
        assertThat(acquire(tokens.next()).holderRemaining()).isGreaterThan(LONG);
        assertThat(prolongFenced("host-2", fencingToken, LONG)).isEqualTo(OwnedReply.OTHER);
        assertThat(companion()).isEqualTo(Long.toString(fencingToken));
    }

    @Test
    void fencedProlongationBringsBackALastTokenThatWasLost() {
        assumeFencingTokens();
        OwnerToken token = tokens.next();
        Fencing soonForgotten = forNewToken(Duration.ofMillis(1));
        long fencingToken = block(store().acquire(key, token, LONG, soonForgotten, TIMEOUT)).reply().fencingToken();
        awaitNone(key.companion());

        prolongFenced(token.value(), fencingToken, LONG);

        assertThat(companion()).isEqualTo(Long.toString(fencingToken));
    }

    @Test
    void keyExpires() {
        block(store().take(key, "host-1", Duration.ofMillis(30), TIMEOUT));

        awaitNone(key.onTheWire());
    }

    @Test
    void nothingIsSentBeforeSubscription() {
        store().take(key, "host-1", LONG, TIMEOUT);

        assertThat(value()).isNull();
    }

    @Test
    void eachSubscriptionIsACommandOfItsOwn() {
        Mono<Answer<TakeReply>> taking = store().take(key, "host-1", LONG, TIMEOUT);

        assertThat(block(taking).reply()).isEqualTo(TakeReply.TAKEN);
        assertThat(block(taking).reply()).isEqualTo(TakeReply.BUSY_WITH_EQUAL_VALUE);
    }

    @Test
    void commandsRunInTheOrderInWhichTheyAreSent() {
        Integer wrong = Flux.range(0, 1_000)
                .flatMap(round -> {
                    OwnerToken token = tokens.next();
                    LockKey ours = LockKey.of("", key.name() + ":" + round);
                    return Mono.zip(store().acquire(ours, token, LONG, null, TIMEOUT),
                            store().release(ours, token.value(), TIMEOUT),
                            (acquired, released) -> acquired.reply().acquired() && released.reply() == OwnedReply.DONE);
                })
                .filter(inOrder -> !inOrder)
                .collectList()
                .block(Await.PATIENCE)
                .size();

        assertThat(wrong).isZero();
    }

    private void assumeFencingTokens() {
        assumeThat(store().whyUnsupported(LockOptions.defaults().fenced())).isNull();
    }

    private AcquireReply acquireFenced(OwnerToken token) {
        assumeFencingTokens();
        return block(store().acquire(key, token, LONG, forNewToken(LONG), TIMEOUT)).reply();
    }

    private OwnedReply prolongFenced(String value, long fencingToken, Duration expiry) {
        return block(store().prolong(key, value, expiry, new Fencing(fencingToken, LONG), TIMEOUT)).reply();
    }

    private String companion() {
        return raw(key.companion());
    }

    private void awaitNone(String anyKey) {
        Await.until("it expires", () -> raw(anyKey) == null);
    }

    private AcquireReply acquire(OwnerToken token) {
        return block(store().acquire(key, token, LONG, null, TIMEOUT)).reply();
    }

    private TakeReply take(String value) {
        return block(store().take(key, value, LONG, TIMEOUT)).reply();
    }

    private OwnedReply release(String value) {
        return block(store().release(key, value, TIMEOUT)).reply();
    }

    private OwnedReply evict() {
        return block(store().evict(key, TIMEOUT)).reply();
    }

    private OwnedReply extend(String value, Duration expiry) {
        return block(store().extend(key, value, expiry, TIMEOUT)).reply();
    }

    private OwnedReply prolong(String value, Duration expiry) {
        return block(store().prolong(key, value, expiry, null, TIMEOUT)).reply();
    }

    private String value() {
        return block(store().query(key, TIMEOUT)).reply().orElse(null);
    }

    private static <T> T block(Mono<T> mono) {
        return mono.block(Await.PATIENCE);
    }
}
