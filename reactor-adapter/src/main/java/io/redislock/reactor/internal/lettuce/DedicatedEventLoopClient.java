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
import io.netty.channel.EventLoopGroup;
import io.netty.util.concurrent.DefaultThreadFactory;
import io.netty.util.concurrent.Future;
import io.redislock.reactor.internal.lettuce.connection.OptionsMirroringClient;
import io.redislock.reactor.internal.lettuce.socket.HiddenField;
import io.redislock.reactor.internal.lettuce.socket.NettyChannelRegistry;
import java.io.Closeable;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * A Lettuce client with the settings of the application's standalone or Cluster client (its <i>origin</i>), but with
 * event loops of its own. It is shut down together with the origin, or earlier.
 *
 * <p>Separate event loops prevent a deadlock. The work starts on the event loop that has read the attempt's reply, and
 * may block there: Spring blocks while it opens a Redis connection at its first use, and in some cache operations. With
 * shared event loops, Spring's connection could be assigned to the very loop that is blocked waiting for it.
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

    static RedisClient of(AbstractRedisClient origin) {
        DedicatedEventLoopClient derived = new DedicatedEventLoopClient(origin);
        derived.closedWithOrigin.add(derived.shutdownHook);
        // The hook never runs if the origin is shut down already.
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
                .eventLoopGroupProvider(new EventLoops(
                        Math.max(DefaultClientResources.MIN_IO_THREADS, originResources.ioThreadPoolSize()),
                        THREAD_FACTORY_PROVIDER))
                .nettyCustomizer(new NettyChannelRegistry(originResources.nettyCustomizer()))
                // Lettuce could start a timer that is only inherited through mutate(), which throws if the application
                // has stopped that timer. It does not start one that is passed explicitly.
                .timer(originResources.timer())
                // The origin already publishes the events of the shared latency recorder.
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

    /** Repeated calls are harmless, and each returned future completes when the shutdown has finished. */
    @Override
    public CompletableFuture<Void> shutdownAsync(long quietPeriod, long timeout, TimeUnit unit) {
        if (shutdownStarted.compareAndSet(false, true)) {
            closedWithOrigin.remove(shutdownHook);
            // Lettuce would close the channels on the origin's executors, which may be shut down already. The event
            // loops close them anyway when they shut down.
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

    /** Lettuce's shutdown would miss a group that an attempt to connect is just creating, so this one waits for it. */
    static final class EventLoops extends DefaultEventLoopGroupProvider {

        EventLoops(int count, io.lettuce.core.resource.ThreadFactoryProvider threads) {
            super(count, threads);
        }

        @Override
        public synchronized <T extends EventLoopGroup> T allocate(Class<T> type) {
            return super.allocate(type);
        }

        @Override
        public synchronized Future<Boolean> shutdown(long quietPeriod, long timeout, TimeUnit unit) {
            return super.shutdown(quietPeriod, timeout, unit);
        }
    }

    /** These resources mostly belong to the origin, and so are never shut down as a whole. */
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
