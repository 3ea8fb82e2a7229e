package io.redislock.reactor.internal.lettuce.socket;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.CommandListenerWriter;
import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisChannelWriter;
import io.lettuce.core.RedisClient;
import io.lettuce.core.api.StatefulConnection;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.protocol.CommandExpiryWriter;
import io.lettuce.core.protocol.DefaultEndpoint;
import io.netty.channel.Channel;
import io.netty.util.concurrent.EventExecutor;
import io.redislock.reactor.internal.thread.AsyncLogger;
import java.lang.reflect.Field;
import java.util.Collections;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * What Lettuce has no accessor for. These are all fields that the library reads by reflection: a native image keeps
 * only those that are named in {@code reflect-config.json}.
 *
 * <p>Another version of Lettuce, or a subclass of its client, can put a field out of reach. That never goes unsaid:
 * either connecting fails, or the locks do without the field and {@link #warnOnce} names what is lost.
 */
public enum HiddenField {

    SERVER_URI(RedisClient.class, "redisURI"),
    CLUSTER_URIS(RedisClusterClient.class, "initialUris"),
    CHANNEL(DefaultEndpoint.class, "channel"),
    SHUT_DOWN(AbstractRedisClient.class, "shutdown"),
    CLOSED_WITH_CLIENT(AbstractRedisClient.class, "closeableResources"),
    COMMAND_LISTENERS(AbstractRedisClient.class, "commandListeners");

    private static final AsyncLogger LOG = AsyncLogger.of(HiddenField.class);

    final Class<?> type;
    final String field;
    private final Set<AbstractRedisClient> warnedOf =
            Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));

    HiddenField(Class<?> type, String field) {
        this.type = type;
        this.field = field;
    }

    /**
     * The value of the field.
     *
     * @param what the value, and what to do without it, for the message
     * @throws IllegalStateException when this version of Lettuce has no such field
     */
    public Object of(Object owner, String what) {
        try {
            return Objects.requireNonNull(read(owner), field);
        } catch (ReflectiveOperationException | RuntimeException changed) {
            throw new IllegalStateException("This version of Lettuce hides " + what, changed);
        }
    }

    /**
     * The value of a client's field that the locks can do without; empty, after a warning, if it is out of reach.
     *
     * @param loss a sentence that says what then does not work
     */
    public <T> Optional<T> orWarn(AbstractRedisClient client, Class<T> expected, String loss) {
        try {
            return Optional.of(expected.cast(of(client, field)));
        } catch (IllegalStateException | ClassCastException changed) {
            warnOnce(client, loss);
            return Optional.empty();
        }
    }

    /** Warns once for each client that this field is out of reach. */
    public void warnOnce(AbstractRedisClient client, String loss) {
        if (warnedOf.add(client)) {
            LOG.warn("The locks cannot read {}.{} with this client or version of Lettuce. {}", type.getSimpleName(),
                    field, loss);
        }
    }

    private @Nullable Object read(Object owner) throws ReflectiveOperationException {
        Field known = type.getDeclaredField(field);
        known.setAccessible(true);
        return known.get(owner);
    }

    /** Tells, cheaply and on any thread, whether the shutdown of a client or of its resources has begun. */
    public static BooleanSupplier shutdownOf(AbstractRedisClient client) {
        EventExecutor executor = client.getResources().eventExecutorGroup().iterator().next();
        AtomicBoolean begun = SHUT_DOWN.orWarn(client, AtomicBoolean.class,
                "They may go on connecting after the client is shut down, so close them first.")
                .orElseGet(AtomicBoolean::new);
        return () -> begun.get() || executor.isShuttingDown();
    }

    /** The socket of a connection; {@code null} while it has none, or if {@link #checkChannel} has warned. */
    public static @Nullable Channel channelOf(StatefulConnection<?, ?> connection) {
        try {
            return readChannel(connection);
        } catch (ReflectiveOperationException | RuntimeException changed) {
            return null;
        }
    }

    /** Warns if the socket of this new connection is out of reach. */
    static void checkChannel(AbstractRedisClient client, StatefulConnection<?, ?> connection) {
        try {
            readChannel(connection);
        } catch (ReflectiveOperationException | RuntimeException changed) {
            String loss = "A connection that they give up is not reset, so its late commands can take a key until it "
                    + "expires. A blocked event loop may go unnoticed";
            // Listeners are told of Lettuce's own connection, and never of a wrapper around it.
            CHANNEL.warnOnce(client, loss + (connection instanceof RedisChannelHandler
                    ? "." : ", and so may a primary that Sentinel has replaced."));
        }
    }

    private static @Nullable Channel readChannel(StatefulConnection<?, ?> connection)
            throws ReflectiveOperationException {
        Channel registered = NettyChannelRegistry.findChannel(connection);
        if (registered != null) {
            return registered;
        }
        RedisChannelWriter writer = ((RedisChannelHandler<?, ?>) connection).getChannelWriter();
        if (writer instanceof CommandListenerWriter outer) {
            writer = outer.getDelegate();
        }
        if (writer instanceof CommandExpiryWriter outer) {
            writer = outer.getDelegate();
        }
        return (Channel) CHANNEL.read(writer);
    }
}
