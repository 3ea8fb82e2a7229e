package io.redislock.reactor.internal.inspection;

import io.redislock.HoldAgeListener;
import io.redislock.LocalHold;
import io.redislock.LockListener;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.waiting.LockTable;
import io.redislock.reactor.internal.work.Activity;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.Function;
import java.util.stream.Stream;
import reactor.util.context.ContextView;

/** What an operator can see of the leases of this instance, and do to them. */
public final class LocalHolds {

    private final LockTable table;

    /** A field, because listeners may refer to it weakly. */
    private final Function<String, Duration> oldest = this::oldest;

    public LocalHolds(LockTable table) {
        this.table = table;
    }

    public void attach(LockListener listener) {
        if (listener instanceof HoldAgeListener sampling) {
            Steps.run(() -> sampling.attached(oldest));
        }
    }

    /** Oldest first. */
    public List<LocalHold> all() {
        return leases().map(LocalHolds::describe).sorted(Comparator.comparing(LocalHold::heldFor).reversed()).toList();
    }

    /** Returns whether the key had a lease here. */
    public boolean revoke(LockKey key, ContextView caller) {
        boolean any = false;
        for (HeldLease held : table.holders(key)) {
            if (held.revoke()) {
                any = true;
                caller.<Revocation>getOrEmpty(Revocation.class).ifPresent(asked -> asked.add(held.time().untilFree()));
            }
        }
        return any;
    }

    private Duration oldest(String name) {
        return leases().filter(held -> held.options().name().equals(name)).map(HeldLease::heldFor)
                .max(Comparator.naturalOrder()).orElse(Duration.ZERO);
    }

    private Stream<HeldLease> leases() {
        Stream.Builder<HeldLease> leases = Stream.builder();
        table.inspect(leases, (first, callers) -> { });
        return leases.build();
    }

    private static LocalHold describe(HeldLease held) {
        LocalHold.Stage stage = held.holders().activities().stream().map(activity -> stage(activity, held))
                .max(Comparator.naturalOrder()).orElse(LocalHold.Stage.WORK);
        OptionalLong token = held.options().isFenced() ? OptionalLong.of(held.fencingToken()) : OptionalLong.empty();
        return new LocalHold(held.key(), held.heldFor(), held.time().remaining(), token, stage, held.isRevoked());
    }

    /** The cancel follows a revocation on another thread, and the answer to an operator must not depend on that. */
    private static LocalHold.Stage stage(Activity activity, HeldLease held) {
        LocalHold.Stage now = activity.stage();
        return now == LocalHold.Stage.WORK && held.isRevoked() ? activity.stageOnceStopped() : now;
    }
}
