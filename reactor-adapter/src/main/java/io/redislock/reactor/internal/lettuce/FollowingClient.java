package io.redislock.reactor.internal.lettuce;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.Endpoint;
import io.redislock.reactor.internal.lettuce.connection.OwnConnections;
import io.redislock.reactor.internal.time.LibraryThreads;
import io.redislock.reactor.internal.time.Time;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/** Opens connections with whichever client a {@link ClientSource} has. */
public final class FollowingClient extends OwnConnections {

    private final AbstractRedisClient first;
    private final ClientSource source;
    private final Function<AbstractRedisClient, OwnConnections> access;

    /** @param first a client of the source, for the options that all of them have */
    public FollowingClient(AbstractRedisClient first, ClientSource source,
            Function<AbstractRedisClient, OwnConnections> access) {
        super(first);
        this.first = first;
        this.source = source;
        this.access = access;
    }

    @Override
    public Mono<Connections> connecting(Consumer<StatefulRedisConnection<String, String>> opened) {
        return Mono.defer(() -> {
            AbstractRedisClient client = source.client();
            return open(client, opened).map(made -> new FollowingConnections(source, client, made, first.getOptions(),
                    next -> Endpoint.closedOnCancel(unwanted -> unwanted.close().subscribe(), null,
                            () -> Mono.defer(() -> open(next, opened)).subscribeOn(LibraryThreads.connecting()))));
        });
    }

    private Mono<Connections> open(@Nullable AbstractRedisClient client,
            Consumer<StatefulRedisConnection<String, String>> opened) {
        return client == null ? Mono.error(ClientAttempt.stopped())
                : ClientAttempt.of(access.apply(client).connecting(opened), () -> source.client() != client);
    }

    /** Uses the present client, because the threads of an earlier one may have been shut down with it. */
    @Override
    public @Nullable Scheduler signalScheduler() {
        return !first.getOptions().isPublishOnScheduler() ? null : Schedulers.fromExecutor(signal -> {
            AbstractRedisClient client = source.client();
            try {
                (client == null ? first : client).getResources().eventExecutorGroup().execute(signal);
            } catch (RejectedExecutionException shutDown) {
                Time.SYSTEM.threads().execute(signal);
            }
        }, true);
    }
}
