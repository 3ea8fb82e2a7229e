package io.redislock.reactor;

import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.internal.lease.LeaseClock;
import io.redislock.internal.protocol.OwnerTokens;
import io.redislock.reactor.internal.store.LockStore;
import java.security.SecureRandom;
import java.util.List;
import java.util.function.Consumer;

/** Locks on any store and clock, for tests outside this package. */
public final class StoreLocks {

    private StoreLocks() {
    }

    public static ReactiveRedisLocks on(LockStore store, LeaseClock clock, LockOptions defaults,
            LockListener... listeners) {
        return new DefaultReactiveRedisLocks(store, new OwnerTokens(new SecureRandom()), clock, null,
                LocksSettings.inMemory(defaults, List.of(listeners), null));
    }

    public static ReactiveRedisLocks on(LockStore store, LeaseClock clock,
            Consumer<ReactiveRedisLocks.Builder> configuration) {
        LocksBuilder builder = new LocksBuilder(unused -> null);
        configuration.accept(builder);
        LocksSettings settings = builder.settings();
        return new DefaultReactiveRedisLocks(store, new OwnerTokens(new SecureRandom()), clock, settings.scheduler(),
                settings);
    }
}
