package io.redislock.reactor.internal.inspection;

import io.redislock.HoldAgeListener;
import io.redislock.LocalHold;
import io.redislock.LockListener;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.closing.Drain;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.waiting.LockTable;
import io.redislock.reactor.internal.work.ActivityAwaitedAfterCancel;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;
import reactor.util.context.ContextView;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/** Lists and revokes the leases of one {@code ReactiveRedisLocks}, and lets listeners look up their age. */
public final class LocalHolds {

    /**
     * The key under which a caller of {@code close()} may put a {@code Consumer<String>} into its context. If there are
     * locks that a drain waits for, the consumer gets the key of the oldest.
     */
    public static final String ON_WORK_TO_DRAIN = LocalHolds.class.getName() + ".onWorkToDrain";

    /**
     * The key under which a caller of {@code revoke} may put a {@code Consumer<Duration>} into its context. For each
     * revoked lease, it gets the time until that expires in Redis, unless it is renewed or deleted first. The caller
     * cannot look that up afterwards, because this process may already have forgotten the lease, and {@code revoke}
     * does not wait for Redis to be updated.
     */
    public static final String ON_REVOKED = LocalHolds.class.getName() + ".onRevoked";

    private final LockTable table;

    /** A {@link HoldAgeListener} may refer to this function only weakly, so this field keeps it reachable. */
    private final Function<String, Duration> oldestHoldAgeByName = this::oldestHoldAge;

    public LocalHolds(LockTable table) {
        this.table = table;
    }

    public void supplyHoldAgeLookupTo(LockListener listener) {
        if (listener instanceof HoldAgeListener holdAgeListener) {
            Steps.run(() -> holdAgeListener.attached(oldestHoldAgeByName));
        }
    }

    public List<LocalHold> listHolds() {
        return heldLeases().map(LocalHolds::toLocalHold)
                .sorted(Comparator.comparing(LocalHold::heldFor).reversed()).toList();
    }

    public void reportWorkToDrain(ContextView closer) {
        closer.<Consumer<String>>getOrEmpty(ON_WORK_TO_DRAIN).ifPresent(consumer -> heldLeases()
                .filter(held -> !held.holders().isHeldOnlyForLeadership())
                .max(Comparator.comparing(HeldLease::heldDuration)).map(HeldLease::key).ifPresent(consumer));
    }

    public void recordUsingWhensForDrain() {
        heldLeases().forEach(held -> held.holders().recordUsingWhensForDrain());
    }

    public void onStartOfDrain(Drain drain) {
        List<HeldLease> awaited = heldLeases().filter(held -> held.holders().isAwaitedByDrain()).toList();
        awaited.forEach(held -> held.holders().stopAwaitingDroppedHandles(held.signals().time()));
        awaited.stream().max(Comparator.comparing(HeldLease::heldDuration)).ifPresent(oldest ->
                LOG.info("Closing waits up to {} ms for the work under the lock {}{}{}", drain.timeout().toMillis(),
                        WireText.shown(oldest.key()), andOthers(awaited),
                        drain.forStreams().equals(drain.timeout()) ? "" : ". A stream gets only "
                                + drain.forStreams().toMillis() + " ms, unless you set the drain timeout"));
    }

    /**
     * Call this just before closing cancels the remaining work. Users expect work with {@code finishOnCancel} to
     * finish, but closing cancels that too.
     */
    public void warnOfUnfinishedWork(Drain drain) {
        List<HeldLease> unfinished = heldLeases().filter(held -> held.holders().hasFinishOnCancelWork()).toList();
        if (!unfinished.isEmpty()) {
            LOG.warn("Closing cancels work with finishOnCancel under the lock {}{}, because the drain timeout of {} ms "
                            + "is over. To let such work finish, raise the builder's drainTimeout, or "
                            + "redislock.drain-timeout in Spring Boot",
                    WireText.shown(unfinished.get(unfinished.size() - 1).key()), andOthers(unfinished),
                    drain.timeout().toMillis());
        }
    }

    private static String andOthers(List<HeldLease> leases) {
        return leases.size() == 1 ? "" : " and " + (leases.size() - 1) + " more";
    }

    /** Does nothing and returns false while the drain waits for other work, which may in turn wait for a stream. */
    public boolean tryStopAwaitingStreams() {
        if (heldLeases().anyMatch(held -> held.holders().isAwaitedOutsideStreams(held.options()))) {
            return false;
        }
        heldLeases().forEach(held -> held.holders().stopAwaitingStreams(held.options()));
        return true;
    }

    /** Returns whether any lease on the key was revoked. One that was revoked earlier and is still held counts too. */
    public boolean revoke(LockKey key, ContextView caller) {
        boolean anyRevoked = false;
        for (HeldLease held : table.holders(key)) {
            if (held.revoke()) {
                anyRevoked = true;
                caller.<Consumer<Duration>>getOrEmpty(ON_REVOKED)
                        .ifPresent(consumer -> consumer.accept(held.time().timeUntilKeyExpires()));
            }
        }
        return anyRevoked;
    }

    private Duration oldestHoldAge(String name) {
        return heldLeases().filter(held -> held.options().name().equals(name)).map(HeldLease::heldDuration)
                .max(Comparator.naturalOrder()).orElse(Duration.ZERO);
    }

    private Stream<HeldLease> heldLeases() {
        Stream.Builder<HeldLease> leases = Stream.builder();
        table.inspect(leases, (first, callers) -> { });
        return leases.build();
    }

    private static LocalHold toLocalHold(HeldLease held) {
        LocalHold.Stage stage = held.holders().runningActivities().stream().map(activity -> stageOf(activity, held))
                .max(Comparator.naturalOrder()).orElse(LocalHold.Stage.WORK);
        OptionalLong token = held.options().isFenced() ? OptionalLong.of(held.fencingToken()) : OptionalLong.empty();
        return new LocalHold(held.key(), held.heldDuration(), held.time().timeUntilExpiryOrMaxHold(), token, stage,
                held.isRevoked());
    }

    /**
     * Shows the work of a revoked lease as already cancelled. The real cancel comes a moment later on another thread,
     * and the stage must not depend on that timing.
     */
    private static LocalHold.Stage stageOf(ActivityAwaitedAfterCancel activity, HeldLease held) {
        LocalHold.Stage current = activity.stage();
        return current == LocalHold.Stage.WORK && held.isRevoked() ? activity.stageWhileStopping() : current;
    }
}
