package io.redislock.reactor.internal.lettuce;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.RedisClient;
import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.reactor.internal.lettuce.ClientSwitchingConnections.ClientConnections;
import io.redislock.reactor.internal.lettuce.connection.ConnectAttempt;
import io.redislock.reactor.internal.lettuce.connection.ConnectFailures;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.HiddenField;
import io.redislock.reactor.internal.lettuce.connection.OwnConnections;
import io.redislock.reactor.internal.time.TimeSource;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/**
 * Opens the library's connections to Redis when the application may replace its Lettuce client at runtime. An
 * {@link ApplicationRedisClientSource} supplies the application's current client. The Spring Boot starter uses this
 * class, so that the locks survive a restart of the connection factory.
 *
 * <p>The connections are opened by a {@link DedicatedEventLoopClient}, a copy of the application's client with its own
 * event loops. When the application shuts its client down, the copy is shut down too.
 * {@link ClientSwitchingConnections} then polls the source for a new client, on a thread that may block.
 *
 * <p>{@link ConnectAttempt} makes sure that every attempt to connect ends, even if Lettuce never reports an outcome.
 */
public final class ReplaceableClientConnector extends OwnConnections {

    private final ApplicationRedisClientSource source;
    private final BiFunction<AbstractRedisClient, RedisClient, OwnConnections> connectorFactory;
    /**
     * The last Lettuce client that {@code source} returned and that was not shut down at the time. Initially, it is the
     * client that was given to the constructor.
     */
    private volatile AbstractRedisClient latestClient;

    /**
     * Creates this object without connecting to Redis.
     *
     * @param first a Lettuce client from {@code source}. Its options are assumed to apply to later clients too.
     * @param connectorFactory returns an object that opens connections to Redis, and may block. The first argument is
     *     the application's current client. The second is the client to connect with, which has the same settings but
     *     separate event loops.
     */
    public ReplaceableClientConnector(AbstractRedisClient first, ApplicationRedisClientSource source,
            BiFunction<AbstractRedisClient, RedisClient, OwnConnections> connectorFactory) {
        super(first);
        this.source = source;
        this.connectorFactory = connectorFactory;
        this.latestClient = first;
    }

    @Override
    public Mono<Connections> connecting(Consumer<StatefulRedisConnection<String, String>> onOpened) {
        Mono<AbstractRedisClient> sourceClient = ConnectAttempt.runOnConnectThread(this::findRunningClient)
                .switchIfEmpty(Mono.error(ConnectFailures.NoClientException::new));
        return sourceClient.flatMap(origin -> connectWithDerivedClient(origin, onOpened))
                .map(first -> new ClientSwitchingConnections(first, sourceClient,
                        origin -> connectWithDerivedClient(origin, onOpened)));
    }

    private @Nullable AbstractRedisClient findRunningClient() {
        AbstractRedisClient origin = source.currentClient();
        if (origin == null || HiddenField.shutdownOf(origin).getAsBoolean()) {
            return null;
        }
        latestClient = origin;
        return origin;
    }

    private Mono<ClientConnections> connectWithDerivedClient(AbstractRedisClient origin,
            Consumer<StatefulRedisConnection<String, String>> onOpened) {
        return ConnectAttempt.runOnConnectThread(() -> DedicatedEventLoopClient.of(origin))
                .flatMap(derivedClient -> ConnectAttempt.runOnConnectThread(() ->
                        connectorFactory.apply(origin, derivedClient).connecting(onOpened))
                        .flatMap(connecting -> connecting)
                        .map(connections -> new ClientConnections(origin, derivedClient, connections))
                        .doOnError(failure -> derivedClient.shutdownAsync()));
    }

    /**
     * Returns a scheduler that runs tasks on the Lettuce client's executors, or {@code null} if the client's option
     * {@code publishOnScheduler} is off. The scheduler always uses the most recent client, because the executors of an
     * earlier client may have been shut down.
     */
    @Override
    public @Nullable Scheduler signalScheduler() {
        return !latestClient.getOptions().isPublishOnScheduler() ? null : Schedulers.fromExecutor(signal -> {
            try {
                latestClient.getResources().eventExecutorGroup().execute(signal);
            } catch (RejectedExecutionException shutDown) {
                TimeSource.SYSTEM.applicationCodeExecutor().execute(signal);
            }
        }, true);
    }
}
