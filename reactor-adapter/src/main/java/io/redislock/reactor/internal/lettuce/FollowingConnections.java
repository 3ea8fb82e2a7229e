package io.redislock.reactor.internal.lettuce;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.RedisClient;
import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import io.redislock.reactor.internal.lettuce.connection.ConnectFailure;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.Endpoint;
import io.redislock.reactor.internal.lettuce.connection.HiddenField;
import io.redislock.reactor.internal.lettuce.connection.PrimaryConnection;
import io.redislock.reactor.internal.lettuce.connection.SingleServer;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.time.RetryPause;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;
import reactor.util.retry.Retry;

/**
 * The connections for whichever client a {@link ClientSource} has. To leases and waiters, another client is a reconnect
 * like any other: in between, commands wait at a server without a connection, and unanswered ones are sent again.
 *
 * <pre>
 *                its client is shut down                 the source has another               connected
 *   connected ---------------------------> no client ---------------------------> connecting -----------> connected
 *                                              ^------- that one is shut down too ------'
 * </pre>
 *
 * <p>The source belongs to the application, and a call to it can wait for a lock, as in Spring Cloud's refresh scope.
 * So routing a command only checks whether the known client is shut down. A command that the shutdown has failed
 * thereby finds its next route. The source is polled on a thread that may block: often while it has no client, and
 * otherwise once a second, in case it has switched to another and left the first one running.
 */
final class FollowingConnections implements Connections {

    /** A restart that is quicker fails no call and logs nothing. Also the limit for closing the old connections. */
    private static final Duration GRACE = Duration.ofSeconds(1);

    private static final Duration PAUSE = Duration.ofMillis(50);

    /** The connections that were made with a client derived from the source's. */
    record Opened(AbstractRedisClient origin, RedisClient own, Connections connections) {

        /** A blocked event loop would never end, and so is not waited for long. */
        Mono<Void> close() {
            return briefly(connections.close()).then(briefly(Mono.fromFuture(own::shutdownAsync)));
        }
    }

    /** @param client of the source, which the connections are meant for; {@code null} while there is none */
    private record Route(@Nullable AbstractRedisClient client, BooleanSupplier outdated, Connections connections) {

        Route(@Nullable AbstractRedisClient client, Connections connections) {
            this(client, client == null ? () -> false : HiddenField.shutdownOf(client), connections);
        }
    }

    private final Mono<AbstractRedisClient> origins;
    private final Function<AbstractRedisClient, Mono<Opened>> opener;
    /** Never connects. Commands are parked here while there is no client, or it is still connecting. */
    private final SingleServer meanwhile;
    private final Disposable.Swap connecting = Disposables.swap();
    private final Disposable comparing;

    private volatile Route route;
    /** The last ones. Unlike {@link #meanwhile}, they know whether this is a Cluster. */
    private volatile Opened opened;
    private volatile @Nullable Throwable failure;
    private volatile @Nullable KeyWatcher watcher;
    private boolean closed;

    /**
     * @param origins emits the client that the source has, or fails
     * @param opener connects, and must not be cancelled
     */
    FollowingConnections(Opened first, Mono<AbstractRedisClient> origins,
            Function<AbstractRedisClient, Mono<Opened>> opener) {
        this.origins = origins;
        this.opener = opener;
        this.route = new Route(first.origin, first.connections);
        this.opened = first;
        Mono<StatefulRedisConnection<String, String>> none =
                Time.SYSTEM.delay(GRACE).mapNotNull(tick -> failure).flatMap(Mono::error);
        this.meanwhile = new SingleServer(new PrimaryConnection(none, first.own.getOptions()), none, none, "");
        this.comparing = Time.SYSTEM.delay(GRACE).then(origins).onErrorComplete().repeat().subscribe(origin -> {
            Route known = route;
            if (known.client != null && known.client != origin) {
                reroute(known, null);
            }
        });
    }

    /** Waits for a step of closing for a limited time, and lets it go on after that. */
    private static Mono<Void> briefly(Mono<Void> closing) {
        return closing.onErrorComplete().cache().or(Time.SYSTEM.delay(GRACE).then());
    }

    private Connections present() {
        Route known = route;
        return (known.outdated.getAsBoolean() ? reroute(known, null) : known).connections;
    }

    /** Parks commands from now on. Leaves all work to the timer, as the caller may hold a monitor of the engine. */
    private synchronized Route reroute(Route old, @Nullable AbstractRedisClient client) {
        if (closed || route != old) {
            return route;
        }
        Route next = new Route(client, meanwhile);
        failure = null;
        meanwhile.server().forgetFailure();
        route = next;
        Opened last = opened;
        Time.SYSTEM.schedule(() -> {
            // The old connections are closed first, so that none of their replies arrives after one of the new.
            Mono<Void> closing = old.connections == meanwhile ? Mono.empty() : briefly(last.close());
            closing.subscribe(null, null, () -> begin(next));
        }, Duration.ZERO);
        return next;
    }

    private synchronized void begin(Route next) {
        if (route == next) {
            Mono<?> step = next.client == null ? awaitClient(next) : connect(next, next.client);
            connecting.update(step.delaySubscription(Time.SYSTEM.delay(Duration.ZERO)).subscribe());
        }
    }

    private Mono<?> awaitClient(Route waiting) {
        return origins.doOnError(cause -> failed(waiting, cause))
                // A source that throws, such as a bean that cannot be created, is asked less often than a stopped one.
                .retryWhen(Retry.from(failures -> failures.concatMap(failed ->
                        Time.SYSTEM.delay(failed.failure() instanceof ConnectFailure.NoClient ? PAUSE : GRACE))))
                .doOnNext(origin -> reroute(waiting, origin));
    }

    private Mono<?> connect(Route next, AbstractRedisClient origin) {
        return Mono.defer(() -> {
            present(); // notices that this client is shut down too, even if no command is routed meanwhile
            return route != next ? Mono.<Opened>empty() : Endpoint.closedOnCancel(
                    unwanted -> unwanted.close().subscribe(), null, () -> opener.apply(origin));
        }).doOnNext(made -> use(next, made)) // before retryWhen, which can drop a value
                .doOnError(cause -> failed(next, cause))
                .retryWhen(new RetryPause(Time.SYSTEM, PAUSE, GRACE).retry());
    }

    private synchronized void failed(Route tried, Throwable cause) {
        if (route == tried) {
            failure = cause;
        }
    }

    private void use(Route tried, Opened made) {
        KeyWatcher told = watcher;
        if (told != null) {
            made.connections.watch(told);
        }
        if (!adopts(tried, made)) {
            made.close().subscribe();
            return;
        }
        meanwhile.server().disconnect();
    }

    private synchronized boolean adopts(Route tried, Opened made) {
        if (closed || route != tried) {
            return false;
        }
        opened = made;
        route = new Route(made.origin, made.connections);
        return true;
    }

    @Override
    public PrimaryConnection to(String key) {
        return present().to(key);
    }

    @Override
    public String inSlotOf(String key, String name) {
        return opened.connections.inSlotOf(key, name);
    }

    @Override
    public boolean isMigrating(String key) {
        return present().isMigrating(key);
    }

    @Override
    public Mono<StatefulRedisConnection<String, String>> openBeside(PrimaryConnection server) {
        return present().openBeside(server);
    }

    @Override
    public @Nullable Consumer<StoreCommand<?>> redirection(String key, PrimaryConnection from, StoreCommand<?> refused,
            String error) {
        return present().redirection(key, from, refused, error);
    }

    @Override
    public void watch(KeyWatcher to) {
        watcher = to;
        opened.connections.watch(to);
    }

    @Override
    public Mono<Void> close() {
        return Mono.defer(() -> {
            synchronized (this) {
                closed = true;
            }
            connecting.dispose();
            comparing.dispose();
            return route.connections == meanwhile ? meanwhile.close()
                    : Mono.whenDelayError(meanwhile.close(), opened.close());
        });
    }
}
