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
import io.redislock.reactor.internal.lettuce.connection.ChannelRegistry;
import io.redislock.reactor.internal.lettuce.connection.HiddenField;
import io.redislock.reactor.internal.lettuce.connection.MirroredClient;
import java.io.Closeable;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * A client like the application's, but with event loops of its own. It is shut down with its origin, or before.
 *
 * <p>Work starts on the event loop that has read the grant. Spring opens its own connections at their first use and
 * blocks for them, and some of its cache operations block too. If the locks shared the application's loops, such a
 * connection could belong to the very loop that waits for it.
 *
 * <p>The timer, the executors and all other resources stay the origin's, and are never shut down from here. The
 * URI, the options and the command listeners are not copied either, so a new connection has the origin's present ones.
 */
final class DerivedClient extends MirroredClient {

    private static final ThreadFactoryProvider THREADS =
            pool -> new DefaultThreadFactory(pool.replace("lettuce", "redislock"), true);

    private final Collection<Closeable> closedWithOrigin;
    private final List<CommandListener> commandListeners;
    private final Closeable shutdown = this::shutdownAsync;
    private final AtomicBoolean ending = new AtomicBoolean();
    private final CompletableFuture<Void> ended = new CompletableFuture<>();

    @SuppressWarnings("unchecked")
    private DerivedClient(AbstractRedisClient origin) {
        super(origin, withOwnLoops(origin.getResources()), uriOf(origin));
        this.closedWithOrigin = HiddenField.CLOSED_WITH_CLIENT.orWarn(origin, Collection.class,
                "Their connections stay open after the connection factory has stopped, until their next command.")
                .orElseGet(ConcurrentHashMap::newKeySet);
        this.commandListeners = HiddenField.COMMAND_LISTENERS.orWarn(origin, List.class,
                "The client's command listeners do not see their commands.")
                .orElseGet(List::of);
    }

    /** @param origin a standalone or a Cluster client */
    static RedisClient of(AbstractRedisClient origin) {
        DerivedClient derived = new DerivedClient(origin);
        derived.closedWithOrigin.add(derived.shutdown);
        if (HiddenField.shutdownOf(origin).getAsBoolean()) { // it may have missed the addition
            derived.shutdownAsync();
        }
        return derived;
    }

    private static RedisURI uriOf(AbstractRedisClient origin) {
        String what = "the address of the client: define a ReactiveRedisLocks bean of your own";
        return origin instanceof RedisClient ? (RedisURI) HiddenField.SERVER_URI.of(origin, what) : new RedisURI();
    }

    private static ClientResources withOwnLoops(ClientResources shared) {
        ClientResources.Builder builder = shared.mutate()
                .eventLoopGroupProvider(new DefaultEventLoopGroupProvider(
                        Math.max(DefaultClientResources.MIN_IO_THREADS, shared.ioThreadPoolSize()), THREADS))
                .nettyCustomizer(new ChannelRegistry(shared.nettyCustomizer()))
                .timer(shared.timer()) // marks it as shared, so that one that was stopped is not started again
                .commandLatencyPublisherOptions(DefaultEventPublisherOptions.disabled()); // the origin publishes them
        return builder instanceof DefaultClientResources.Builder usual ? new Borrowed(usual) : builder.build();
    }

    @Override
    protected List<CommandListener> getCommandListeners() {
        return commandListeners;
    }

    @Override
    protected <K, V, T extends RedisChannelHandler<K, V>> ConnectionFuture<T> initializeChannelAsync(
            ConnectionBuilder opening) {
        ChannelRegistry.label(opening);
        return super.initializeChannelAsync(opening);
    }

    /** Ends the event loops, which have no other user. Completes when they have ended, however often it is called. */
    @Override
    public CompletableFuture<Void> shutdownAsync(long quietPeriod, long timeout, TimeUnit unit) {
        if (ending.compareAndSet(false, true)) {
            closedWithOrigin.remove(shutdown);
            // Closing the group would report to the origin's executors, which may end first. The loops close them all.
            channels.clear();
            super.shutdownAsync(quietPeriod, timeout, unit).whenComplete((done, failure) -> {
                // The provider ends the loops that a dial was starting at that very moment, and refuses further ones.
                getResources().eventLoopGroupProvider().shutdown(quietPeriod, timeout, unit);
                ended.complete(null);
            });
        }
        return ended.copy();
    }

    private static final class Borrowed extends DefaultClientResources {

        Borrowed(DefaultClientResources.Builder builder) {
            super(builder);
        }

        /** Lettuce's own would warn that these resources were not shut down. */
        @Override
        @SuppressWarnings({"deprecation", "removal"})
        protected void finalize() {
        }
    }
}
