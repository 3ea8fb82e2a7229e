package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.operator.MonoSignalOn;
import io.redislock.reactor.internal.time.LibraryThreads;
import io.redislock.reactor.internal.time.Time;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;
import reactor.util.context.ContextView;

/** Opens connections that belong to the library, with the settings of the user's client. */
public abstract class OwnConnections {

    /** What the connections are for. */
    public interface Use<T> {

        T on(Connections connections);

        /** Called for each connection to a server, before it is used. */
        default void opened(StatefulRedisConnection<String, String> connection) {
        }
    }

    private final AbstractRedisClient client;

    public OwnConnections(AbstractRedisClient client) {
        this.client = Objects.requireNonNull(client, "client");
    }

    /** Connects when subscribed to, on a thread that may block. */
    public abstract Mono<Connections> connecting(Consumer<StatefulRedisConnection<String, String>> opened);

    /**
     * Connects when subscribed to, without blocking the subscriber.
     *
     * @param preparing runs before connecting, and may block for a moment
     * @param closing closes a result that comes after a cancel, see {@link MonoDiscardOnCancel}
     */
    public final <T> Mono<T> opening(Supplier<Use<T>> preparing, Consumer<T> closing, @Nullable Scheduler scheduler) {
        return forCaller(closing, scheduler, () -> Mono.fromCallable(() -> {
            requireAutoReconnect();
            return preparing.get();
        }).subscribeOn(LibraryThreads.connecting()).flatMap(use -> connecting(use::opened).map(use::on)));
    }

    /** Where signals go when the options of the user's client move them off the event loop; else {@code null}. */
    public @Nullable Scheduler signalScheduler() {
        return client.getOptions().isPublishOnScheduler()
                ? Schedulers.fromExecutorService(client.getResources().eventExecutorGroup()) : null;
    }

    public final void requireAutoReconnect() {
        if (!client.getOptions().isAutoReconnect()) {
            throw new IllegalArgumentException("client must have auto-reconnect switched on "
                    + "(ClientOptions.autoReconnect): without it the first broken connection would be the last, "
                    + "and no lock could be released any more");
        }
    }

    /** Connects, and blocks for it. Where Reactor would refuse that, it has subscribed before. */
    public static <T> T connected(Mono<T> connecting) {
        if (Schedulers.isInNonBlockingThread() || Connections.isEventLoop()) {
            throw new IllegalStateException("Connecting is blocking here, which is not supported in thread "
                    + Thread.currentThread().getName() + ": use connect");
        }
        return Objects.requireNonNull(connecting.block());
    }

    /** As {@link #closed}, for a subscriber of the application. */
    public static <T> Mono<T> forCaller(Consumer<? super T> closing, @Nullable Scheduler scheduler,
            Supplier<Mono<T>> opening) {
        return closed(closing, scheduler, () -> new MonoSignalOn<>(opening.get(), Time.SYSTEM.threads()));
    }

    /** A connection, or what is made of it, that is closed when it comes after a cancel. */
    protected static <T> Mono<T> closed(Consumer<? super T> closing, @Nullable Scheduler scheduler,
            Supplier<Mono<T>> opening) {
        return new MonoDiscardOnCancel<>(() -> new MonoDiscardOnCancel.Source<>() {

            @Override
            public Mono<T> run() {
                return opening.get();
            }

            @Override
            public void abandon(T unwanted, ContextView context) {
                closing.accept(unwanted);
            }
        }, scheduler);
    }
}
