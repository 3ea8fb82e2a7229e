package io.redislock.reactor.internal.lettuce;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.ClientOptions;
import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.PrimaryConnection;
import io.redislock.reactor.internal.lettuce.connection.SingleServer;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.time.Fallback;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;

/**
 * The connections of whichever client a {@link ClientSource} has. To leases and waiters, another client is a reconnect
 * like any other: in between, commands wait at a server without a connection, and unanswered ones are sent again.
 *
 * <p>The source is asked whenever a command is routed. So a command that the shutdown of a client has failed already
 * finds its next route, and the first call after a restart does not wait for a timer.
 */
final class FollowingConnections implements Connections {

    /** Connects with a client. A result that comes after a cancel is closed. */
    interface Opener {
        Mono<Connections> open(@Nullable AbstractRedisClient client);
    }

    /** A restart that is quicker fails no call and logs nothing. Also the limit for closing the old connections. */
    private static final Duration GRACE = Duration.ofSeconds(1);

    private static final Duration FIRST_PAUSE = Duration.ofMillis(50);

    private record Route(@Nullable AbstractRedisClient client, Connections connections) {
    }

    private final ClientSource source;
    private final Opener opener;
    /** Never connects. Commands are parked here while there is no client, or it is still connecting. */
    private final SingleServer meanwhile;
    private final Disposable.Swap connecting = Disposables.swap();

    private volatile Route route;
    /** The connections that were opened last. Unlike {@link #meanwhile}, they know whether this is a Cluster. */
    private volatile Connections opened;
    private volatile @Nullable Throwable failure;
    private volatile @Nullable KeyWatcher watcher;
    private boolean closed;

    FollowingConnections(ClientSource source, @Nullable AbstractRedisClient client, Connections first,
            ClientOptions options, Opener opener) {
        this.source = source;
        this.opener = opener;
        this.route = new Route(client, first);
        this.opened = first;
        Mono<StatefulRedisConnection<String, String>> none =
                Time.SYSTEM.delay(GRACE).mapNotNull(tick -> failure).flatMap(Mono::error);
        this.meanwhile = new SingleServer(new PrimaryConnection(none, options), none, none, "");
    }

    private Connections present() {
        Route known = route;
        return (known.client == source.client() ? known : reroute()).connections;
    }

    /** Leaves all work to the timer, because the caller may hold a monitor of the engine. */
    private synchronized Route reroute() {
        Route old = route;
        AbstractRedisClient client = source.client();
        if (closed || old.client == client) {
            return old;
        }
        Route next = new Route(client, meanwhile);
        failure = null;
        meanwhile.server().forgetFailure();
        route = next;
        Time.SYSTEM.schedule(() -> connect(next, old.connections), Duration.ZERO);
        return next;
    }

    private void connect(Route next, Connections old) {
        // The old connections are closed first, so that none of their replies arrives after one of the new.
        Mono<Void> closing = old == meanwhile ? Mono.empty()
                : old.close().onErrorComplete().or(Time.SYSTEM.delay(GRACE).then()).cache();
        closing.subscribe();
        Mono<Connections> attempt = Mono.defer(() -> {
            present(); // notices yet another client, even if no command is routed meanwhile
            return route == next ? opener.open(next.client) : Mono.empty();
        });
        if (route == next) {
            connecting.update(attempt.doOnNext(made -> use(next, made)) // before retryWhen, which can drop a value
                    .doOnError(cause -> failed(next, cause))
                    .retryWhen(new Fallback(Time.SYSTEM, FIRST_PAUSE, GRACE).retry())
                    .delaySubscription(closing)
                    .subscribe());
        }
    }

    private synchronized void failed(Route tried, Throwable cause) {
        if (route == tried) {
            failure = cause;
        }
    }

    private void use(Route tried, Connections made) {
        KeyWatcher told = watcher;
        if (told != null) {
            made.watch(told);
        }
        if (!adopts(tried, made)) {
            made.close().subscribe();
            return;
        }
        meanwhile.server().disconnect();
    }

    private synchronized boolean adopts(Route tried, Connections made) {
        if (closed || route != tried) {
            return false;
        }
        opened = made;
        route = new Route(tried.client, made);
        return true;
    }

    @Override
    public PrimaryConnection to(String key) {
        return present().to(key);
    }

    @Override
    public String inSlotOf(String key, String name) {
        return opened.inSlotOf(key, name);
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
        opened.watch(to);
    }

    @Override
    public Mono<Void> close() {
        return Mono.defer(() -> {
            synchronized (this) {
                closed = true;
            }
            connecting.dispose();
            Connections last = route.connections;
            return last == meanwhile ? last.close() : Mono.whenDelayError(meanwhile.close(), last.close());
        });
    }
}
