package io.redislock.reactor.internal.lettuce;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.RedisURI;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** An owner that may shut its client down and make another, as Spring's connection factory does when restarted. */
public interface ClientSource {

    /** The builder of locks, for the starter. */
    interface Follower {

        /** Lets the locks use whichever client the source has, in place of the builder's own and its URIs. */
        void follow(ClientSource source);
    }

    /**
     * The present client; {@code null} from before one is shut down until there is another. Asked for every command and
     * on any thread, so it must be cheap and must not block.
     */
    @Nullable AbstractRedisClient client();

    /** Of which one leads to the primary; none if the client knows its address. */
    List<RedisURI> uris();
}
