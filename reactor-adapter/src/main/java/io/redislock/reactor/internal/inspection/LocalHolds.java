package io.redislock.reactor.internal.inspection;

import io.redislock.HoldAgeListener;
import io.redislock.LocalHold;
import io.redislock.LockListener;
import io.redislock.internal.protocol.LockKey;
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

/** Lists and revokes the leases of one {@code ReactiveRedisLocks}, and lets listeners look up their age. */
public final class LocalHolds {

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

    public Stream<HeldLease> heldLeases() {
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
