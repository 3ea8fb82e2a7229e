package io.redislock.internal.protocol;

/** Instances exclude each other only on the same key and server, so advice to change either needs a warning. */
public final class KeyChange {

    /** A sentence without its final full stop. */
    public static final String WARNING = "Changing a lock's key, prefix or server is not safe in a rolling deploy: see "
            + "docs/redis-setup.md#changing-keys-or-servers of reactive-redis-lock";

    private KeyChange() {
    }
}
