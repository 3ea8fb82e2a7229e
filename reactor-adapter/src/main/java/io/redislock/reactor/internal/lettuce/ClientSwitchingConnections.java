package io.redislock.reactor.internal.lettuce;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.RedisClient;
import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.PrimaryConnection;
import io.redislock.reactor.internal.lettuce.connection.SingleServerConnections;
import io.redislock.reactor.internal.lettuce.socket.ConnectFailures;
import io.redislock.reactor.internal.lettuce.socket.HiddenField;
import io.redislock.reactor.internal.lettuce.socket.Sockets;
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
import reactor.core.publisher.Timed;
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
     * How long calls wait for the application to replace its client before they normally fail with a warning. It also
     * limits each step of closing and the pause between attempts to connect, and is the usual interval of polling.
     */
    private static final Duration GRACE_PERIOD = Duration.ofSeconds(1);

    private static final Duration RETRY_DELAY = Duration.ofMillis(50);

    /** A client of the application, the {@link DedicatedEventLoopClient} derived from it, and its connections. */
    record ClientConnections(AbstractRedisClient sourceClient, RedisClient derivedClient, Connections connections) {

        /** The wait for each step is limited, because the step would never finish on a blocked event loop. */
        Mono<Void> closeAndShutDownClient() {
            return awaitWithinGracePeriod(connections.close())
                    .then(awaitWithinGracePeriod(Mono.fromFuture(derivedClient::shutdownAsync)));
        }
    }

    /**
     * The client is {@code null} while the application has none. The connections are the placeholder until real ones
     * are open.
     */
    private record CurrentClientRoute(@Nullable AbstractRedisClient client, BooleanSupplier clientShutDown,
            Connections connections) {

        CurrentClientRoute(@Nullable AbstractRedisClient client, Connections connections) {
            this(client, client == null ? () -> false : HiddenField.shutdownOf(client), connections);
        }
    }

    private final Mono<AbstractRedisClient> sourceClient;
    private final Function<AbstractRedisClient, Mono<ClientConnections>> opener;
    /** Commands wait in this stand-in, which never connects, until the real connections are open. */
    private final SingleServerConnections placeholder;
    private final Disposable.Swap connectTask = Disposables.swap();
    private final Disposable sourcePolling;

    private volatile CurrentClientRoute route;
    /** These are kept after closing, because they know whether Redis is a Cluster, and key names depend on that. */
    private volatile ClientConnections lastOpened;
    private volatile @Nullable Throwable lastFailure;
    private volatile @Nullable KeyWatcher watcher;
    @GuardedBy("this")
    private boolean closed;

    /**
     * Starts with open connections, and begins to poll the source.
     *
     * @param sourceClient emits the application's current client, or fails if there is none
     * @param opener returns a {@code Mono} that must not be cancelled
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
                none.timed(), none, "");
        this.sourcePolling = TimeSource.SYSTEM.delay(GRACE_PERIOD).then(sourceClient).onErrorComplete().repeat()
                .subscribe(origin -> {
            CurrentClientRoute current = route;
            if (current.client != null && current.client != origin) {
                switchClient(current, null);
            }
        });
    }

    /** A step that takes longer is not cancelled. */
    private static Mono<Void> awaitWithinGracePeriod(Mono<Void> closing) {
        return closing.onErrorComplete().cache().or(TimeSource.SYSTEM.delay(GRACE_PERIOD).then());
    }

    private Connections currentConnections() {
        CurrentClientRoute current = route;
        return (current.clientShutDown.getAsBoolean() ? switchClient(current, null) : current)
                .connections;
    }

    /**
     * Routes commands to the placeholder until new connections are open, and returns the route that is now current.
     *
     * @param client {@code null} to wait for the application to supply one
     */
    private synchronized CurrentClientRoute switchClient(CurrentClientRoute old,
            @Nullable AbstractRedisClient client) {
        if (closed || route != old) {
            return route;
        }
        CurrentClientRoute next = new CurrentClientRoute(client, placeholder);
        lastFailure = null;
        placeholder.server().forgetFailure();
        route = next;
        ClientConnections last = lastOpened;
        // The rest runs on the timer, because the caller may hold one of the library's monitors.
        TimeSource.SYSTEM.schedule(() -> {
            // The old connections close first, so that none of their replies arrives after a reply on the new ones.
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
                // The pause is short if the connection factory is merely stopped, and longer after any other failure,
                // such as a bean that cannot be created.
                .retryWhen(Retry.from(failures -> failures.concatMap(failed ->
                        TimeSource.SYSTEM.delay(failed.failure() instanceof ConnectFailures.NoClientException
                                ? RETRY_DELAY : GRACE_PERIOD))))
                .doOnNext(origin -> switchClient(waiting, origin));
    }

    private Mono<?> connectWithRetries(CurrentClientRoute next, AbstractRedisClient origin) {
        return Mono.defer(() -> {
            // This call changes the route if the client has been shut down, which ends the retries.
            currentConnections();
            return route != next ? Mono.<ClientConnections>empty() : Sockets.closeIfCancelled(
                    unwanted -> unwanted.closeAndShutDownClient().subscribe(), null, () -> opener.apply(origin));
        })
                // This must precede retryWhen, which can drop a value and so leave the connections open forever.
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
    public Mono<Timed<StatefulRedisConnection<String, String>>> openBeside(PrimaryConnection server) {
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
