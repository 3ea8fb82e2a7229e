package io.redislock.reactor.internal.lettuce;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.RedisClient;
import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import io.redislock.reactor.internal.lettuce.connection.ConnectFailures;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.HiddenField;
import io.redislock.reactor.internal.lettuce.connection.PrimaryConnection;
import io.redislock.reactor.internal.lettuce.connection.RedisEndpointConnector;
import io.redislock.reactor.internal.lettuce.connection.SingleServerConnections;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.time.FailedFeatureRetryBackoff;
import io.redislock.reactor.internal.time.TimeSource;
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
 * The connections to Redis for an application that may replace its Lettuce client. While the client is being replaced,
 * commands wait. Unanswered commands are then sent again, as after any lost connection.
 *
 * <pre>
 *                client is shut down                 new client is found                connections open
 *   connected -----------------------> no client -----------------------> connecting -------------------> connected
 *                                          ^------ new client is shut down ------'
 * </pre>
 *
 * <p>The application's {@link ApplicationRedisClientSource} supplies the client. It may block, as in Spring Cloud's
 * refresh scope, so never call it when sending or resending a command. Sending only checks whether the client is shut
 * down.
 *
 * <p>Instead, a thread that may block polls the source. It polls frequently while there is no client. Otherwise it
 * polls once a second, because the source may switch clients without shutting the old one down.
 */
final class ClientSwitchingConnections implements Connections {

    /**
     * How long the library waits for the application to replace its Lettuce client, for example while Spring's
     * connection factory restarts. Normally, calls fail and warnings are logged only after this time.
     *
     * <p>The same duration also limits each step of closing the old connections, and the pause between attempts to
     * connect. It is the usual interval between checks for a new client, too.
     */
    private static final Duration GRACE_PERIOD = Duration.ofSeconds(1);

    private static final Duration RETRY_DELAY = Duration.ofMillis(50);

    /**
     * One of the application's Lettuce clients, the library's copy of it with separate event loops, and the connections
     * that the copy has opened.
     */
    record ClientConnections(AbstractRedisClient sourceClient, RedisClient derivedClient, Connections connections) {

        /**
         * Closes the connections, and then shuts down the library's own client, which opened them. Each step is awaited
         * only for a limited time, because it would never finish on a blocked event loop.
         */
        Mono<Void> closeAndShutDownClient() {
            return awaitWithinGracePeriod(connections.close())
                    .then(awaitWithinGracePeriod(Mono.fromFuture(derivedClient::shutdownAsync)));
        }
    }

    /**
     * The application's current Lettuce client, and the connections to which commands are sent. Until the connections
     * for that client are open, {@code connections} is a placeholder at which commands wait.
     *
     * @param client the application's client, or {@code null} while it has none, as during a restart
     */
    private record CurrentClientRoute(@Nullable AbstractRedisClient client, BooleanSupplier clientShutDown,
            Connections connections) {

        CurrentClientRoute(@Nullable AbstractRedisClient client, Connections connections) {
            this(client, client == null ? () -> false : HiddenField.shutdownOf(client), connections);
        }
    }

    private final Mono<AbstractRedisClient> sourceClient;
    private final Function<AbstractRedisClient, Mono<ClientConnections>> opener;
    /**
     * A stand-in that never connects. Commands wait in it until the application has a running Lettuce client and the
     * real connections are open.
     */
    private final SingleServerConnections placeholder;
    private final Disposable.Swap connectTask = Disposables.swap();
    private final Disposable sourcePolling;

    private volatile CurrentClientRoute route;
    /**
     * The most recently opened connections. They are kept even after they are closed, because they know whether Redis
     * is a Cluster, and key names depend on that.
     */
    private volatile ClientConnections lastOpened;
    private volatile @Nullable Throwable lastFailure;
    private volatile @Nullable KeyWatcher watcher;
    private boolean closed;

    /**
     * Starts with connections that are open already, and begins to poll for a change of the application's Lettuce
     * client.
     *
     * @param sourceClient emits the application's current client, or fails if there is none
     * @param opener opens the connections for such a client. Its {@code Mono} must not be cancelled.
     */
    ClientSwitchingConnections(ClientConnections first, Mono<AbstractRedisClient> sourceClient,
            Function<AbstractRedisClient, Mono<ClientConnections>> opener) {
        this.sourceClient = sourceClient;
        this.opener = opener;
        this.route = new CurrentClientRoute(first.sourceClient, first.connections);
        this.lastOpened = first;
        Mono<StatefulRedisConnection<String, String>> none =
                TimeSource.SYSTEM.delay(GRACE_PERIOD).mapNotNull(tick -> lastFailure).flatMap(Mono::error);
        this.placeholder = new SingleServerConnections(new PrimaryConnection(none, first.derivedClient.getOptions()),
                none, none, "");
        this.sourcePolling = TimeSource.SYSTEM.delay(GRACE_PERIOD).then(sourceClient).onErrorComplete().repeat()
                .subscribe(origin -> {
            CurrentClientRoute current = route;
            if (current.client != null && current.client != origin) {
                parkCommandsAndScheduleReconnect(current, null);
            }
        });
    }

    /**
     * Completes when a step of closing has ended, or after {@link #GRACE_PERIOD} at the latest. A step that takes
     * longer is not cancelled.
     */
    private static Mono<Void> awaitWithinGracePeriod(Mono<Void> closing) {
        return closing.onErrorComplete().cache().or(TimeSource.SYSTEM.delay(GRACE_PERIOD).then());
    }

    private Connections currentConnections() {
        CurrentClientRoute current = route;
        return (current.clientShutDown.getAsBoolean() ? parkCommandsAndScheduleReconnect(current, null) : current)
                .connections;
    }

    /**
     * Stops sending commands over the current Redis connections, and schedules the opening of new ones. Until those are
     * open, commands wait in a placeholder connection. Does nothing if this object is closed, or if another thread has
     * already replaced {@code old}.
     *
     * @param old the client and connections that the caller wants to replace
     * @param client the Lettuce client to reconnect with, or {@code null} to wait for the application to supply one
     * @return the client and connections that are now current, normally {@code client} and the placeholder
     */
    private synchronized CurrentClientRoute parkCommandsAndScheduleReconnect(CurrentClientRoute old,
            @Nullable AbstractRedisClient client) {
        if (closed || route != old) {
            return route;
        }
        CurrentClientRoute next = new CurrentClientRoute(client, placeholder);
        lastFailure = null;
        placeholder.server().forgetFailure();
        route = next;
        ClientConnections last = lastOpened;
        // Move to the timer thread before closing the old connections and opening the new ones, because the caller may
        // be inside one of the library's synchronized blocks.
        TimeSource.SYSTEM.schedule(() -> {
            // The old connections are closed first, so that none of their replies arrives after a reply on the new
            // connections.
            Mono<Void> closing = old.connections == placeholder ? Mono.empty()
                    : awaitWithinGracePeriod(last.closeAndShutDownClient());
            closing.subscribe(null, null, () -> connectOrAwaitClient(next));
        }, Duration.ZERO);
        return next;
    }

    private synchronized void connectOrAwaitClient(CurrentClientRoute next) {
        if (route == next) {
            Mono<?> step = next.client == null ? pollForClientThenReconnect(next)
                    : connectWithRetries(next, next.client);
            connectTask.update(step.delaySubscription(TimeSource.SYSTEM.delay(Duration.ZERO)).subscribe());
        }
    }

    private Mono<?> pollForClientThenReconnect(CurrentClientRoute waiting) {
        return sourceClient.doOnError(cause -> rememberLastConnectFailure(waiting, cause))
                // Keep asking for the Lettuce client. Ask again soon if the connection factory is merely stopped. Wait
                // longer after any other failure, such as a bean that cannot be created.
                .retryWhen(Retry.from(failures -> failures.concatMap(failed ->
                        TimeSource.SYSTEM.delay(failed.failure() instanceof ConnectFailures.NoClientException
                                ? RETRY_DELAY : GRACE_PERIOD))))
                .doOnNext(origin -> parkCommandsAndScheduleReconnect(waiting, origin));
    }

    private Mono<?> connectWithRetries(CurrentClientRoute next, AbstractRedisClient origin) {
        return Mono.defer(() -> {
            // Give up connecting if the application has shut down its Lettuce client. This call is made for its side
            // effect: if the client is shut down, it changes the field "route". The next statement sees that change and
            // completes empty.
            currentConnections();
            return route != next ? Mono.<ClientConnections>empty() : RedisEndpointConnector.closeIfCancelled(
                    unwanted -> unwanted.closeAndShutDownClient().subscribe(), null, () -> opener.apply(origin));
        })
                // Store or close the new connections before they reach retryWhen. That operator can drop a value, and
                // dropped connections would stay open forever.
                .doOnNext(fresh -> adoptOrCloseNewConnections(next, fresh))
                .doOnError(cause -> rememberLastConnectFailure(next, cause))
                .retryWhen(new FailedFeatureRetryBackoff(TimeSource.SYSTEM, RETRY_DELAY, GRACE_PERIOD).asRetrySpec());
    }

    private synchronized void rememberLastConnectFailure(CurrentClientRoute attemptedRoute, Throwable cause) {
        if (route == attemptedRoute) {
            lastFailure = cause;
        }
    }

    private void adoptOrCloseNewConnections(CurrentClientRoute attemptedRoute, ClientConnections fresh) {
        KeyWatcher currentWatcher = watcher;
        if (currentWatcher != null) {
            fresh.connections.watch(currentWatcher);
        }
        if (!tryAdopt(attemptedRoute, fresh)) {
            fresh.closeAndShutDownClient().subscribe();
            return;
        }
        placeholder.server().disconnect();
    }

    private synchronized boolean tryAdopt(CurrentClientRoute attemptedRoute, ClientConnections fresh) {
        if (closed || route != attemptedRoute) {
            return false;
        }
        lastOpened = fresh;
        route = new CurrentClientRoute(fresh.sourceClient, fresh.connections);
        return true;
    }

    @Override
    public PrimaryConnection to(String key) {
        return currentConnections().to(key);
    }

    @Override
    public String inSlotOf(String key, String name) {
        return lastOpened.connections.inSlotOf(key, name);
    }

    @Override
    public boolean isMigrating(String key) {
        return currentConnections().isMigrating(key);
    }

    @Override
    public Mono<StatefulRedisConnection<String, String>> openBeside(PrimaryConnection server) {
        return currentConnections().openBeside(server);
    }

    @Override
    public @Nullable Consumer<StoreCommand<?>> redirection(String key, PrimaryConnection from, StoreCommand<?> rejected,
            String error) {
        return currentConnections().redirection(key, from, rejected, error);
    }

    @Override
    public void watch(KeyWatcher keyWatcher) {
        watcher = keyWatcher;
        lastOpened.connections.watch(keyWatcher);
    }

    @Override
    public Mono<Void> close() {
        return Mono.defer(() -> {
            synchronized (this) {
                closed = true;
            }
            connectTask.dispose();
            sourcePolling.dispose();
            return route.connections == placeholder ? placeholder.close()
                    : Mono.whenDelayError(placeholder.close(), lastOpened.closeAndShutDownClient());
        });
    }
}
