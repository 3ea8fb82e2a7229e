package io.redislock.reactor.internal.holding;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.internal.lease.Validity;
import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnerTokens;
import io.redislock.reactor.internal.callbacks.CallbackThreadChooser;
import io.redislock.reactor.internal.callbacks.SafeListener;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.overload.AdmissionControl;
import io.redislock.reactor.internal.releasing.ReleaseSender.Outcome;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.OutageReporter;
import io.redislock.reactor.internal.store.OwnedKey;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.WorkEnd;
import io.redislock.reactor.support.EventLog;
import io.redislock.reactor.support.SuspendableClock;
import io.redislock.reactor.support.VirtualLocks;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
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
    private final LeaseServices leaseServices = leasesWithAWaiter();
    private HolderRelease offered;

    @AfterEach
    void close() {
        leaseServices.stopTimersAndFlushWarnings();
        virtual.close();
    }

    @Test
    void leaseThatWasLostIsNotHandedOff() {
        HeldLease held = grant(OPTIONS);
        held.takenOver();

        assertThat(endWork(held).handOnTo(OPTIONS)).isNull();
    }

    @Test
    void leaseThatWasRevokedIsNotHandedOff() {
        HeldLease held = grant(OPTIONS);
        held.tryMarkRevoked();

        assertThat(endWork(held).handOnTo(OPTIONS)).isNull();
    }

    @Test
    void leaseThatRunsOutAfterItsWorkIsNotHandedOff() {
        HolderRelease release = endWork(grant(OPTIONS));
        clock.suspendFor(OPTIONS.expiry());

        assertThat(release.handOnTo(OPTIONS)).isNull();
    }

    @Test
    void leaseIsHandedOffOnlyOnceTheReplicasHaveIt() {
        LockOptions replicated = OPTIONS.replicas(1);
        assertThat(endWork(grant(replicated)).handOnTo(replicated)).isNull();

        HeldLease acknowledged = grant(replicated);
        acknowledged.tryMarkReplicated();
        assertThat(endWork(acknowledged).handOnTo(replicated)).isNotNull();
    }

    /** An ownership check would run after that release, and take the missing key for a loss. */
    @ParameterizedTest(name = "replies take {0} ms")
    @ValueSource(ints = {0, 10})
    void releaseOfTheNextHolderConfirmsAHandoffThatItOvertakes(int latency) {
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
    void lossThatAnOvertakingReleaseFindsCountsForTheEarlierHolderToo() {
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

        held.tryMarkReplicated();
        held.reassert();
        assertThat(virtual.store.prolongations()).isOne();
    }

    private HeldLease grant(LockOptions options) {
        virtual.store.put("key", "ours", options.expiry());
        return new HeldLease(leaseServices, new OwnedKey(LockKey.of("", "key"), "ours", options, false),
                Validity.ofCommandSentNow(clock, options.expiry()), AcquireReply.NO_FENCING_TOKEN);
    }

    private HolderRelease endWork(HeldLease held) {
        held.releaseNow(Context.of(WorkEnd.class, WorkEnd.ON_ALL_THREADS));
        assertThat(offered.held()).isSameAs(held);
        return offered;
    }

    /** Each release is offered for a hand-off, and then waits for the test. */
    private LeaseServices leasesWithAWaiter() {
        LockStore store = proxy(LockStore.class, (proxy, method, arguments) -> {
            if (!method.getName().equals("afterwards")) {
                return method.invoke(virtual.store, arguments);
            }
            ((Runnable) arguments[2]).run();
            return true;
        });
        LocalWaitersLeaseListener table = proxy(LocalWaitersLeaseListener.class, (proxy, method, arguments) -> {
            if (method.getName().equals("handOffOrRelease")) {
                offered = (HolderRelease) arguments[0];
            }
            return method.getName().equals("isAwaited");
        });
        TimeSource time = TimeSource.of(clock);
        ShutdownPhaseTracker shutdown = new ShutdownPhaseTracker(time, true);
        EventLog listener = new EventLog();
        CallbackThreadChooser signals = new CallbackThreadChooser(time, null, shutdown,
                new AdmissionControl(store, null, listener, time));
        return new LeaseServices(store, new OwnerTokens(new SecureRandom()), time, shutdown, signals,
                new SafeListener(List.of(listener), OutageReporter.forLocks(time, key -> key)), table,
                new HolderNoteWriter("", store), Duration.ofDays(1));
    }

    private static <T> T proxy(Class<T> type, InvocationHandler handler) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
    }
}
