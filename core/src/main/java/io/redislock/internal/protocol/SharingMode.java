package io.redislock.internal.protocol;

import io.redislock.LockOptions;

/**
 * Describes whether a lease has its key to itself, or shares the key with other readers or other permits.
 *
 * @param maxHolders the limit on the key's holders. A new lease is acquired only while the key has fewer holders.
 */
public record SharingMode(Kind kind, int maxHolders) {

    public enum Kind { EXCLUSIVE, READERS, PERMITS }

    /**
     * The maximum number of holders of one key. The number is limited because all holders are listed in one Redis
     * string, which every command for the key copies.
     */
    public static final int MAX_HOLDERS = 1000;

    public static final SharingMode NONE = new SharingMode(Kind.EXCLUSIVE, 1);
    public static final SharingMode READERS = new SharingMode(Kind.READERS, MAX_HOLDERS);

    /** The prefix of the Redis value of a key that readers or permits hold. {@code shared.lua} describes the format. */
    public static final String VALUE_PREFIX = "redislock:shared:";

    /**
     * The owner value of a waiting writer's placeholder. A writer that waits for readers adds this placeholder to the
     * key's list of read leases, which keeps new readers out. The value is padded to the length of a real owner value,
     * because the entries of that list have a fixed width.
     */
    public static final String WAITING_WRITER_OWNER = "a-writer-waits------------------";

    public static SharingMode of(LockOptions options) {
        if (options.permits().isPresent()) {
            return new SharingMode(Kind.PERMITS, options.permits().getAsInt());
        }
        return options.isReadLock() ? READERS : NONE;
    }

    public boolean isShared() {
        return kind != Kind.EXCLUSIVE;
    }

    /**
     * Returns whether callers may use the same key name in both modes. Read locks and exclusive locks may use one key,
     * and then wait for each other. A semaphore's key cannot also be used for either kind of lock.
     */
    public boolean isAllowedOnSameKeyAs(SharingMode other) {
        return (kind == Kind.PERMITS) == (other.kind == Kind.PERMITS);
    }

    /**
     * Returns the prefix of the key's Redis value while the key is held in this mode: {@code redislock:shared:permits}
     * for permits, and otherwise {@code redislock:shared:readers}.
     */
    public String redisValuePrefix() {
        return kind == Kind.PERMITS ? VALUE_PREFIX + "permits" : VALUE_PREFIX + "readers";
    }
}
