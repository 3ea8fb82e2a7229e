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

    /**
     * An internal interface of the {@code ReactiveRedisLocks} builder. It lets the Spring Boot starter pass in an
     * {@link ApplicationRedisClientSource} without a public builder method.
     */
    interface ClientSourceSetter {

        /**
         * Makes the library fetch the current Lettuce client from {@code source} before connecting to Redis. The
         * library then follows an application that replaces its client, as Spring's connection factory does on a
         * restart. Without this call, the library always uses the client that was passed to the builder.
         */
        void useClientSource(ApplicationRedisClientSource source);
    }

    /**
     * Returns the source's current client, or {@code null} if it has none. Like {@link #uris}, this method is called
     * only on a thread that may block.
     */
    @Nullable AbstractRedisClient currentClient();

    /**
     * Returns the addresses of a primary and its replicas, among which the locks must find the primary. The list is
     * empty if the client itself knows where to connect.
     */
    List<RedisURI> uris();
}
