package io.redislock.reactor.internal.lettuce;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.ConnectionBuilder;
import io.lettuce.core.ConnectionFuture;
import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.event.DefaultEventPublisherOptions;
import io.lettuce.core.event.command.CommandListener;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.DefaultClientResources;
import io.lettuce.core.resource.DefaultEventLoopGroupProvider;
import io.lettuce.core.resource.ThreadFactoryProvider;
import io.netty.util.concurrent.DefaultThreadFactory;
import io.redislock.reactor.internal.lettuce.connection.HiddenField;
import io.redislock.reactor.internal.lettuce.connection.NettyChannelRegistry;
import io.redislock.reactor.internal.lettuce.connection.OptionsMirroringClient;
import java.io.Closeable;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * A Lettuce client with the settings of the application's client (its <i>origin</i>), but with event loops of its own.
 * It is shut down together with the origin, or earlier.
 *
 * <p>Separate event loops prevent a deadlock. The work under a lock starts on the event loop that has read the reply to
 * the acquisition, and may block there: Spring blocks while it opens a Redis connection at its first use, and in some
 * cache operations. With shared event loops, Spring's connection could be assigned to the very loop that is blocked
 * waiting for it.
 *
 * <p>The timer, the executors and all other resources remain the origin's, and this client never shuts them down. The
 * URI, the options and the command listeners are shared with the origin too, so a new connection gets their current
 * values.
 */
final class DedicatedEventLoopClient extends OptionsMirroringClient {

    private static final ThreadFactoryProvider THREAD_FACTORY_PROVIDER =
            pool -> new DefaultThreadFactory(pool.replace("lettuce", "redislock"), true);

    private final Collection<Closeable> closedWithOrigin;
    private final List<CommandListener> commandListeners;
    private final Closeable shutdownHook = this::shutdownAsync;
    private final AtomicBoolean shutdownStarted = new AtomicBoolean();
    private final CompletableFuture<Void> shutdownCompleted = new CompletableFuture<>();

    @SuppressWarnings("unchecked")
    private DedicatedEventLoopClient(AbstractRedisClient origin) {
        super(origin, withDedicatedEventLoops(origin.getResources()), uriOf(origin));
        this.closedWithOrigin = HiddenField.CLOSED_WITH_CLIENT.orWarn(origin, Collection.class,
                "Their connections stay open after the connection factory has stopped, until their next command.")
                .orElseGet(ConcurrentHashMap::newKeySet);
        this.commandListeners = HiddenField.COMMAND_LISTENERS.orWarn(origin, List.class,
                "The client's command listeners do not see their commands.")
                .orElseGet(List::of);
    }

    /**
     * Creates a client that has the settings of the application's client but its own event loops, and is shut down when
     * the application's client is.
     *
     * @param origin the application's client, either standalone or for a Cluster
     */
    static RedisClient of(AbstractRedisClient origin) {
        DedicatedEventLoopClient derived = new DedicatedEventLoopClient(origin);
        derived.closedWithOrigin.add(derived.shutdownHook);
        // The new client now has a hook that shuts it down together with the application's client. But if the
        // application's client has already been shut down, that hook will never run. In that case, shut the new client
        // down here.
        if (HiddenField.shutdownOf(origin).getAsBoolean()) {
            derived.shutdownAsync();
        }
        return derived;
    }

    private static RedisURI uriOf(AbstractRedisClient origin) {
        String what = "the address of the client: define a ReactiveRedisLocks bean of your own";
        return origin instanceof RedisClient ? (RedisURI) HiddenField.SERVER_URI.of(origin, what) : new RedisURI();
    }

    private static ClientResources withDedicatedEventLoops(ClientResources originResources) {
        ClientResources.Builder builder = originResources.mutate()
                .eventLoopGroupProvider(new DefaultEventLoopGroupProvider(
                        Math.max(DefaultClientResources.MIN_IO_THREADS, originResources.ioThreadPoolSize()),
                        THREAD_FACTORY_PROVIDER))
                .nettyCustomizer(new NettyChannelRegistry(originResources.nettyCustomizer()))
                // The new resources reuse the application's Netty timer. If the timer were only inherited through
                // mutate(), Lettuce could treat it as its own and start it. That throws if the application has already
                // stopped the timer. Lettuce does not start a timer that is passed explicitly.
                .timer(originResources.timer())
                // Turn off latency events for the new client. It shares its latency recorder with the application's
                // client, which already publishes these events. A second publisher would be redundant.
                .commandLatencyPublisherOptions(DefaultEventPublisherOptions.disabled());
        return builder instanceof DefaultClientResources.Builder defaultBuilder
                ? new BorrowedClientResources(defaultBuilder) : builder.build();
    }

    @Override
    protected List<CommandListener> getCommandListeners() {
        return commandListeners;
    }

    @Override
    protected <K, V, T extends RedisChannelHandler<K, V>> ConnectionFuture<T> initializeChannelAsync(
            ConnectionBuilder connectionBuilder) {
        NettyChannelRegistry.tagBootstrapWithConnection(connectionBuilder);
        return super.initializeChannelAsync(connectionBuilder);
    }

    /**
     * Shuts down this client and its event loops, which nothing else uses. Repeated calls are harmless, and each
     * returned future completes when the shutdown has finished.
     */
    @Override
    public CompletableFuture<Void> shutdownAsync(long quietPeriod, long timeout, TimeUnit unit) {
        if (shutdownStarted.compareAndSet(false, true)) {
            closedWithOrigin.remove(shutdownHook);
            // Keep Lettuce from closing the channels. It would use the executors of the application's client, which may
            // already be shut down. The event loops close the channels anyway when they shut down.
            channels.clear();
            super.shutdownAsync(quietPeriod, timeout, unit).whenComplete((done, failure) -> {
                // A concurrent attempt to connect may have started new event loops. Stop them too, and prevent any
                // more.
                getResources().eventLoopGroupProvider().shutdown(quietPeriod, timeout, unit);
                shutdownCompleted.complete(null);
            });
        }
        return shutdownCompleted.copy();
    }

    /** Client resources that mostly belong to the application's client, and so are never shut down as a whole. */
    private static final class BorrowedClientResources extends DefaultClientResources {

        BorrowedClientResources(DefaultClientResources.Builder builder) {
            super(builder);
        }

        /** Does nothing, because Lettuce's finalizer would warn that these resources were not shut down. */
        @Override
        @SuppressWarnings({"deprecation", "removal"})
        protected void finalize() {
        }
    }
}
