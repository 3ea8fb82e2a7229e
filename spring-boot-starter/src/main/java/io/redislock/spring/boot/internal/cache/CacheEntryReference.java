package io.redislock.spring.boot.internal.cache;

import org.springframework.cache.Cache;

/**
 * The cache entry that one caller wants.
 *
 * @param name the entry's key as text, from which the lock's key is derived. Different entries may have the same name.
 *     They then use the same lock, but never each other's value.
 */
record CacheEntryReference(Cache cache, Object key, String name) {

    /** The format must not change, because instances that run different releases must use the same lock. */
    static String lockKey(String name) {
        return "cache:" + name;
    }

    String lockKey() {
        return lockKey(name);
    }
}
