package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.RedisConnectionException;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.StatefulConnection;
import io.redislock.reactor.internal.lettuce.loop.LoopWatch;
import io.redislock.reactor.internal.time.LibraryThreads;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.MonoSink;

/**
 * One attempt to connect with Lettuce, which always ends. It runs on a thread that may block, because even Lettuce's
 * asynchronous connects may do so, to resolve a name or credentials.
 *
 * <p>Lettuce's outcome and its timeouts all depend on the client's own threads, so an attempt can be left without any.
 * The library's timer therefore looks at it every 50 ms:
 * <ul>
 *   <li>Once the client or its resources are shut down, the attempt fails, and a thread that waits in it is freed.
 *   <li>Netty assigns connections to its event loops in turn, and one that gets a blocked loop neither opens nor times
 *       out. While a loop is known to be blocked, Lettuce is asked again.
 *   <li>Whatever else has swallowed the outcome, the attempt fails well after Lettuce's timeouts should have ended it.
 * </ul>
 * The first outcome counts, and a later connection is closed.
 */
public final class Dialing<T> {

    private static final Duration TICK = Duration.ofMillis(50);
    private static final int FURTHER_ROUNDS = 4;
    private static final String SHUT_DOWN = "the client was shut down";
    /** For what Lettuce's timeouts do not cover: loading classes, resolving names and fetching credentials. */
    private static final Duration ALLOWANCE = Duration.ofMinutes(1);

    private final BooleanSupplier shutDown;
    private final Duration limit;
    private final Supplier<? extends CompletionStage<T>> connecting;
    private final MonoSink<T> sink;
    /** Used by the timer only. */
    private int furtherRounds;
    /** This field and the following one are guarded by this object's monitor. */
    private boolean settled;
    private final Set<Thread> inLettuce = new HashSet<>();

    private Dialing(BooleanSupplier shutDown, Duration limit, Supplier<? extends CompletionStage<T>> connecting,
            MonoSink<T> sink) {
        this.shutDown = shutDown;
        this.limit = limit;
        this.connecting = connecting;
        this.sink = sink;
    }

    /**
     * Must not be cancelled, or the connection would stay open.
     *
     * @param address for its timeout, which applies to each of its Sentinels too
     */
    static <T> Mono<T> connect(AbstractRedisClient client, RedisURI address,
            Supplier<? extends CompletionStage<T>> connecting) {
        Duration limit = client.getOptions().getSocketOptions().getConnectTimeout().plus(address.getTimeout())
                .multipliedBy(1L + address.getSentinels().size()).plus(ALLOWANCE);
        return Dialing.<T>within(limit, client, connecting).doOnNext(made -> {
            if (made instanceof StatefulConnection<?, ?> connection) {
                HiddenField.checkChannel(client, connection);
            }
        });
    }

    /** The same for a method of Lettuce that blocks until it has connected. */
    public static <T> Mono<T> await(AbstractRedisClient client, RedisURI address, Supplier<T> connecting) {
        return connect(client, address, () -> CompletableFuture.completedFuture(connecting.get()));
    }

    static <T> Mono<T> within(Duration limit, AbstractRedisClient client,
            Supplier<? extends CompletionStage<T>> connecting) {
        return Mono.create(sink -> new Dialing<>(HiddenField.shutdownOf(client), limit, connecting, sink).start());
    }

    /** Runs a step that may block but needs no event loop. It is empty for {@code null}, and signals what is thrown. */
    public static <T> Mono<T> prepare(Callable<@Nullable T> step) {
        return Mono.fromCallable(() -> {
            try {
                return step.call();
            } catch (Error fatal) {
                throw ConnectFailure.signalFor(fatal);
            }
        }).subscribeOn(LibraryThreads.connecting());
    }

    private void start() {
        sink.onDispose(Time.SYSTEM.delay(TICK).repeat().index().subscribe(tick -> check(tick.getT1() + 1)));
        dial();
    }

    /** Counts ticks in place of time, so that a pause of the process uses up none of the limit. */
    private void check(long ticks) {
        if (shutDown.getAsBoolean()) {
            failed(new RedisConnectionException(SHUT_DOWN));
        } else if (TICK.multipliedBy(ticks).compareTo(limit) > 0) {
            failed(new RedisConnectionException("Lettuce has neither connected nor failed within " + limit));
        } else if (LoopWatch.isAnyBlocked() && furtherRounds++ < FURTHER_ROUNDS) {
            // Two at once: with Sentinel an attempt takes two turns, so single ones would keep their loops.
            dial();
            dial();
        }
    }

    private void dial() {
        LibraryThreads.connecting().schedule(() -> {
            try {
                askLettuce().whenComplete((made, failure) -> {
                    if (failure == null) {
                        connected(made);
                    } else {
                        failed(failure instanceof CompletionException && failure.getCause() != null
                                ? failure.getCause() : failure);
                    }
                });
            } catch (Throwable thrown) {
                failed(thrown);
            }
        });
    }

    private CompletionStage<T> askLettuce() {
        synchronized (this) {
            // A client that was shut down would start new event loops, and never end them.
            if (settled || shutDown.getAsBoolean()) {
                throw new RedisConnectionException(SHUT_DOWN);
            }
            inLettuce.add(Thread.currentThread());
        }
        try {
            return connecting.get();
        } finally {
            synchronized (this) {
                inLettuce.remove(Thread.currentThread());
            }
        }
    }

    /** The other dials are not interrupted, because a blocking one would leave its connection open. */
    private void connected(T made) {
        if (settles(false)) {
            sink.success(made);
        } else if (made instanceof StatefulConnection<?, ?> late) {
            late.closeAsync();
        }
    }

    private void failed(Throwable failure) {
        if (settles(shutDown.getAsBoolean())) {
            sink.error(ConnectFailure.signalFor(failure));
        }
    }

    private synchronized boolean settles(boolean freeingThreads) {
        if (freeingThreads) {
            inLettuce.forEach(Thread::interrupt);
        }
        boolean first = !settled;
        settled = true;
        return first;
    }
}
