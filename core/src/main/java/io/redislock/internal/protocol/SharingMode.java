package io.redislock.internal.protocol;

import io.redislock.LockOptions;

/**
 * Whether a lease has its key to itself, or shares it with other readers or permits. A new lease is acquired only while
 * the key has fewer than {@code maxHolders} holders.
 */
public record SharingMode(Kind kind, int maxHolders) {

    public enum Kind { EXCLUSIVE, READERS, PERMITS }

    /**
     * The holders are limited because they are all listed in one Redis string, which every command for the key copies.
     */
    public static final int MAX_HOLDERS = 1000;

    public static final SharingMode NONE = new SharingMode(Kind.EXCLUSIVE, 1);
    public static final SharingMode READERS = new SharingMode(Kind.READERS, MAX_HOLDERS);

    /** Begins the value of a shared key, whose format {@code shared.lua} describes. */
    public static final String VALUE_PREFIX = "redislock:shared:";

    /**
     * The owner value of the writer's mark. It is padded to the length of a real owner value, because the entries in a
     * shared key's list of leases have a fixed width.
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
     * Read locks and exclusive locks may use one key, and then wait for each other. A semaphore's key cannot also be
     * used for either kind of lock.
     */
    public boolean isAllowedOnSameKeyAs(SharingMode other) {
        return (kind == Kind.PERMITS) == (other.kind == Kind.PERMITS);
    }

    public String redisValuePrefix() {
        return kind == Kind.PERMITS ? VALUE_PREFIX + "permits" : VALUE_PREFIX + "readers";
    }
}
