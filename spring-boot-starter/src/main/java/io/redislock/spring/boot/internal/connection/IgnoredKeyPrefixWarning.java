package io.redislock.spring.boot.internal.connection;

import io.redislock.internal.protocol.KeyChange;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.internal.advice.MockDetector;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;

import static io.redislock.spring.boot.internal.BlockingLog.LOG;

/**
 * Warns at startup if {@code redislock.key-prefix} is set, but the application's own locks bean has replaced the
 * starter's. A module that adds a bean for its own use thereby moves the locks of all other modules.
 */
public record IgnoredKeyPrefixWarning(String keyPrefix, ConfigurableListableBeanFactory beans)
        implements SmartInitializingSingleton {

    /** The class is in an optional dependency. */
    private static final String IN_MEMORY_LOCKS = "io.redislock.test.InMemoryLocks";

    @Override
    public void afterSingletonsInstantiated() {
        if (keyPrefix.isEmpty() || beans.containsBean(LocksLifecycle.BEAN_NAME)) {
            return;
        }
        List<String> own = List.of(beans.getBeanNamesForType(ReactiveRedisLocks.class, true, false));
        List<String> primary = own.stream().filter(this::isPrimary).toList();
        own = primary.isEmpty() ? own : primary;
        if (!own.isEmpty() && own.stream().map(beans::getSingleton).allMatch(this::showsAnotherPrefix)) {
            LOG.warn("redislock.key-prefix does not apply, because the application's ReactiveRedisLocks " + own
                    + " replaces the starter's bean, also for every @Locked method. To keep the starter's bean beside "
                    + "yours, declare yours with @Bean(defaultCandidate = false). If the replacement is intended, set "
                    + "the prefix on its builder from a property of your own, and remove this one. "
                    + KeyChange.WARNING + ".");
        }
    }

    private boolean isPrimary(String name) {
        return beans.containsBeanDefinition(name) && beans.getBeanDefinition(name).isPrimary();
    }

    /** Locks show their prefix only in their text. A decorator or a lazy bean shows none, and may well be right. */
    private boolean showsAnotherPrefix(@Nullable Object locks) {
        return locks != null && !locks.getClass().getName().equals(IN_MEMORY_LOCKS)
                && locks.toString().contains("[keyPrefix=")
                && !locks.toString().contains("[keyPrefix=" + keyPrefix + ", ") && !MockDetector.isMock(locks);
    }
}
