package io.redislock.spring.boot.internal.web;

import io.netty.buffer.ByteBuf;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.springframework.core.io.buffer.NettyDataBuffer;
import org.springframework.http.HttpEntity;
import org.springframework.web.reactive.function.server.EntityResponse;
import reactor.util.function.Tuple2;

/** Finds and releases the pooled buffers in a result. {@code LockedReturnTypeChecks} knows the same containers. */
final class PooledBuffers {

    private static final int MAX_DEPTH = 4;

    private PooledBuffers() {
    }

    static boolean areIn(Object result) {
        return !findIn(result).isEmpty();
    }

    /**
     * Runs the discard hooks, and releases each buffer that they have left alone. The buffers are retained while the
     * hooks run. Otherwise the pool could reuse a released buffer before its reference count is checked.
     */
    static void release(Object dropped, Runnable discardHooks) {
        List<ByteBuf> buffers = findIn(dropped);
        buffers.forEach(ByteBuf::retain);
        int[] before = buffers.stream().mapToInt(ByteBuf::refCnt).toArray();
        discardHooks.run();
        // Slices can share a count, so all are compared before any is released.
        int[] after = buffers.stream().mapToInt(ByteBuf::refCnt).toArray();
        IntStream.range(0, buffers.size()).forEach(i -> buffers.get(i).release(after[i] < before[i] ? 1 : 2));
    }

    private static List<ByteBuf> findIn(Object result) {
        Set<ByteBuf> found = Collections.newSetFromMap(new IdentityHashMap<>());
        try {
            collect(result, MAX_DEPTH, found);
        } catch (RuntimeException ofApplication) {
            // Iterating a lazy or concurrently modified collection can fail. Assume that it holds no more buffers.
        }
        return found.stream().filter(buffer -> buffer.refCnt() > 0).toList();
    }

    private static void collect(@Nullable Object value, int depth, Set<ByteBuf> found) {
        if (value instanceof NettyDataBuffer buffer) {
            found.add(buffer.getNativeBuffer());
        } else if (value instanceof ByteBuf buffer) {
            found.add(buffer);
        } else if (depth > 0) {
            partsOf(value).forEach(part -> collect(part, depth - 1, found));
        }
    }

    private static Iterable<?> partsOf(@Nullable Object value) {
        return value instanceof Collection<?> || value instanceof Tuple2<?, ?> ? (Iterable<?>) value
                : value instanceof Map<?, ?> map ? map.values()
                : value instanceof Object[] array ? Arrays.asList(array)
                : value instanceof Optional<?> optional ? optional.stream().toList()
                : value instanceof HttpEntity<?> entity ? Collections.singleton(entity.getBody())
                : value instanceof EntityResponse<?> response ? List.of(response.entity())
                : List.of();
    }
}
