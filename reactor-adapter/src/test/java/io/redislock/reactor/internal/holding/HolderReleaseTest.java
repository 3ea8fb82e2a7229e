package io.redislock.reactor.internal.holding;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.internal.lease.Validity;
import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnerTokens;
import io.redislock.reactor.internal.holding.Releases.Outcome;
import io.redislock.reactor.internal.overload.Admission;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.Outages;
import io.redislock.reactor.internal.time.Time;
import io.redislock.reactor.internal.work.WorkEnd;
import io.redislock.reactor.support.EventLog;
import io.redislock.reactor.support.SuspendableClock;
import io.redislock.reactor.support.VirtualLocks;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.util.context.Context;

import static org.assertj.core.api.Assertions.assertThat;

/** The steps of a hand-off, with an event between two of them that only another thread could place there. */
class HolderReleaseTest {

    private static final LockOptions OPTIONS = LockOptions.defaults();

    private final VirtualLocks virtual = new VirtualLocks();
    private final SuspendableClock clock = new SuspendableClock();
    private final Leases leases = leasesWithAWaiter();
    private HolderRelease offered;

    @AfterEach
    void close() {
        leases.close();
        virtual.close();
    }

    @Test
    void leaseThatWasLostIsNotHandedOn() {
        HeldLease held = grant(OPTIONS);
        held.takenOver();

        assertThat(endWork(held).handOnTo(OPTIONS)).isNull();
    }

    @Test
    void leaseThatWasRevokedIsNotHandedOn() {
        HeldLease held = grant(OPTIONS);
        held.markRevoked();

        assertThat(endWork(held).handOnTo(OPTIONS)).isNull();
    }

    @Test
    void leaseThatRunsOutAfterItsWorkIsNotHandedOn() {
        HolderRelease release = endWork(grant(OPTIONS));
        clock.suspendFor(OPTIONS.expiry());

        assertThat(release.handOnTo(OPTIONS)).isNull();
    }

    @Test
    void leaseIsHandedOnOnlyOnceTheReplicasHaveIt() {
        LockOptions replicated = OPTIONS.replicas(1);
        assertThat(endWork(grant(replicated)).handOnTo(replicated)).isNull();

        HeldLease acknowledged = grant(replicated);
        acknowledged.acknowledge();
        assertThat(endWork(acknowledged).handOnTo(replicated)).isNotNull();
    }

    /** An ownership check would run after that release, and take the missing key for a loss. */
    @ParameterizedTest(name = "replies take {0} ms")
    @ValueSource(ints = {0, 10})
    void releaseOfTheNextHolderConfirmsAHandOffThatItOvertakes(int latency) {
        HolderRelease release = endWork(grant(OPTIONS));
        CompletableFuture<Outcome> outcome = release.outcome().toFuture();
        HeldLease next = release.handOnTo(OPTIONS);
        virtual.store.latency(Duration.ofMillis(latency));

        next.releaseNow(Context.empty());
        release.handedOnTo(next);
        virtual.pass(Duration.ofMillis(latency));

        assertThat(outcome).isCompletedWithValue(Outcome.DELETED);
        assertThat(virtual.store.queries()).isZero();
    }

    @Test
    void lossThatSuchAReleaseFindsCountsForTheEarlierHolderToo() {
        HolderRelease release = endWork(grant(OPTIONS));
        HeldLease next = release.handOnTo(OPTIONS);
        virtual.store.put("key", "another", null);

        next.releaseNow(Context.empty());
        release.handedOnTo(next);

        assertThat(release.foundLoss()).isEqualTo(LockLoss.TAKEN_OVER);
    }

    /** The wait for the replicas checks the key itself. */
    @Test
    void leaseIsReassertedOnANewPrimaryOnlyOnceTheReplicasHaveIt() {
        HeldLease held = grant(OPTIONS.replicas(1));

        held.reassert();
        assertThat(virtual.store.prolongations()).isZero();

        held.acknowledge();
        held.reassert();
        assertThat(virtual.store.prolongations()).isOne();
    }

    private HeldLease grant(LockOptions options) {
        virtual.store.put("key", "ours", options.expiry());
        return new HeldLease(leases, new OwnedKey(LockKey.of("", "key"), "ours", options, false),
                Validity.ofCommandSentNow(clock, options.expiry()), AcquireReply.NO_FENCING_TOKEN);
    }

    private HolderRelease endWork(HeldLease held) {
        held.releaseNow(Context.of(WorkEnd.class, WorkEnd.ON_ALL_THREADS));
        assertThat(offered.held()).isSameAs(held);
        return offered;
    }

    /** Each release is offered for a hand-off, and then waits for the test. */
    private Leases leasesWithAWaiter() {
        LockStore store = proxy(LockStore.class, (proxy, method, arguments) -> {
            if (!method.getName().equals("afterwards")) {
                return method.invoke(virtual.store, arguments);
            }
            ((Runnable) arguments[2]).run();
            return true;
        });
        LeaseEvents table = proxy(LeaseEvents.class, (proxy, method, arguments) -> {
            if (method.getName().equals("handOn")) {
                offered = (HolderRelease) arguments[0];
            }
            return method.getName().equals("isAwaited");
        });
        Time time = Time.of(clock);
        Closing closing = new Closing(time);
        EventLog listener = new EventLog();
        Signals signals = new Signals(time, null, listener, Outages.ofLocks(time, key -> key), closing,
                new Admission(store, null, listener, time));
        return new Leases(store, new OwnerTokens(new SecureRandom()), time, closing, signals, table,
                new HolderNotes("", store), Duration.ofDays(1));
    }

    private static <T> T proxy(Class<T> type, InvocationHandler handler) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
    }
}
