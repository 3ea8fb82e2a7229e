package io.redislock.spring.boot.internal.cache;

import java.util.Arrays;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.springframework.data.redis.cache.RedisCache;

/**
 * One caller's view of one entry of a plain {@link RedisCache}. The entry's Redis key is computed once, on the caller's
 * thread. A key prefix or serializer may read a tenant from a thread-local, and would then compute a different key on
 * the threads that later look up and store the entry.
 *
 * <p>This view also remembers the serialized value that it has read or stored. The callers that waited for the value
 * deserialize their copies from those bytes instead of reading Redis, because a replica may not have the entry yet.
 */
final class FixedKeyRedisCache extends RedisCache {

    private final RedisCache origin;
    private final String keyText;
    private final byte[] keyBytes;
    private volatile byte @Nullable [] valueBytes;

    FixedKeyRedisCache(RedisCache origin, Object key) {
        super(origin.getName(), origin.getNativeCache(), origin.getCacheConfiguration());
        this.origin = origin;
        this.keyText = super.createCacheKey(key);
        this.keyBytes = super.serializeCacheKey(keyText);
    }

    String keyText() {
        return keyText;
    }

    /** An application's own {@code RedisCacheWriter} may rewrite the key. */
    boolean isKeyUnchangedByCacheWriter() {
        return getNativeCache().getClass().getPackageName().equals(RedisCache.class.getPackageName());
    }

    boolean hasSameEntryAs(FixedKeyRedisCache other) {
        return origin == other.origin && isKeyUnchangedByCacheWriter() && Arrays.equals(keyBytes, other.keyBytes);
    }

    /**
     * Returns a waiting caller's copy of the value, or throws if the serializer cannot read it.
     *
     * <p>The method is synchronized to limit memory use. All waiting callers resume at once, each on its own thread,
     * and dozens of partly deserialized copies of a large value would fill the heap. Ordinary cache hits are also
     * deserialized one at a time, on the thread of their connection.
     */
    synchronized ValueWrapper deserializeValueCopy() {
        Object stored = super.deserializeCacheValue(Objects.requireNonNull(valueBytes, "read or stored").clone());
        return Objects.requireNonNull(toValueWrapper(stored), "readable");
    }

    @Override
    protected String createCacheKey(Object key) {
        return keyText;
    }

    @Override
    protected byte[] serializeCacheKey(String key) {
        return keyBytes;
    }

    @Override
    protected byte[] serializeCacheValue(Object value) {
        byte[] bytes = super.serializeCacheValue(value);
        valueBytes = bytes;
        return bytes;
    }

    @Override
    protected @Nullable Object deserializeCacheValue(byte[] bytes) {
        valueBytes = bytes;
        return super.deserializeCacheValue(bytes);
    }
}
