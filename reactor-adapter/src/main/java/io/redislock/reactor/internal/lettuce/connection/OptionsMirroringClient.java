package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.resource.ClientResources;

/**
 * A Lettuce client that belongs to the library, and opens each connection with the options that the application's
 * client has at that time. An application may replace its options while it runs, for example to trust a new
 * certificate.
 */
public class OptionsMirroringClient extends RedisClient {

    private final AbstractRedisClient origin;

    public OptionsMirroringClient(AbstractRedisClient origin, ClientResources resources, RedisURI uri) {
        super(resources, uri);
        this.origin = origin;
    }

    @Override
    public final ClientOptions getOptions() {
        ClientOptions current = origin.getOptions();
        // Lettuce builds the handshake from the client's own field instead of calling getOptions().
        setOptions(current);
        return current;
    }
}
