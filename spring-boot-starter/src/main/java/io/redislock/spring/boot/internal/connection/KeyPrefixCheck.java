package io.redislock.spring.boot.internal.connection;

import io.redislock.internal.protocol.KeyChange;
import io.redislock.spring.boot.internal.LocksNotStartedException;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Makes an application choose a key prefix if its locks are stored beside its data. No default would do: a deployed
 * service that got a new prefix would no longer exclude its older instances.
 */
public final class KeyPrefixCheck {

    public static final Pattern TWO_QUOTES = Pattern.compile("\\s*[\"'\\p{Pi}\\p{Pf}]{2}\\s*");
    private static final Pattern NEEDS_NO_ESCAPING = Pattern.compile("[\\w.-]+");
    private static final String HOW_TO_WRITE_EMPTY = "redislock.key-prefix= in .properties, key-prefix: \"\" in YAML, "
            + "or REDISLOCK_KEY_PREFIX= in the environment. " + KeyChange.WARNING + ".";

    private KeyPrefixCheck() {
    }

    /** @throws LocksNotStartedException if the prefix is missing, or is a mistaken attempt at an empty one */
    public static void check(@Nullable String prefix, RedisSource redis, @Nullable String applicationName) {
        // A training run may lack the environment of the deployment.
        if (prefix == null && redis.holdsApplicationData() && !LocksConnection.isTrainingRun()) {
            String suggested = applicationName != null && NEEDS_NO_ESCAPING.matcher(applicationName).matches()
                    ? applicationName + ":lock:" : "lock:";
            throw new LocksNotStartedException("redislock.key-prefix is not set, and the locks use the server of "
                    + "Spring Data Redis, where a lock and the application's data could have the same key.",
                    "In a new service, write redislock.key-prefix=" + suggested + " in .properties, or key-prefix: \""
                            + suggested + "\" under redislock in YAML. A service that is already deployed without a "
                            + "prefix must keep it empty: write " + HOW_TO_WRITE_EMPTY, null);
        }
        if (prefix != null && TWO_QUOTES.matcher(prefix).matches()) {
            throw new LocksNotStartedException("redislock.key-prefix consists of two quotes, which would become part "
                    + "of every key.", "For an empty prefix, write " + HOW_TO_WRITE_EMPTY, null);
        }
    }
}
