package io.redislock.reactor.internal.lettuce;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.RedisURI;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Supplies the application's current Lettuce client. The source may shut its client down and create another, as
 * Spring's connection factory does when it is restarted.
 */
public interface ApplicationRedisClientSource {

    /** Lets the starter pass a source to the {@code ReactiveRedisLocks} builder without a public builder method. */
    interface ClientSourceSetter {

        /** Without this call, the locks always use the client that was passed to the builder. */
        void useClientSource(ApplicationRedisClientSource source);
    }

    /**
     * Returns {@code null} if there is no client. This method and {@link #uris} are called only on a thread that may
     * block.
     */
    @Nullable AbstractRedisClient currentClient();

    /**
     * Returns the addresses of a primary and its replicas, among which the locks must find the primary. The list is
     * empty if the client itself knows where to connect.
     */
    List<RedisURI> uris();
}
