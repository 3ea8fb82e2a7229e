package io.redislock.reactor.internal.lettuce.socket;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisConnectionException;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.StatefulConnection;
import io.redislock.reactor.internal.lettuce.loop.EventLoopWatchdog;
import io.redislock.reactor.internal.thread.LibraryThreads;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Future;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.MonoSink;

/**
 * One attempt to connect with Lettuce, which is guaranteed to end. It runs on a thread that may block, because even
 * Lettuce's asynchronous connect methods may block to resolve a name or credentials.
 *
 * <p>Lettuce needs the client's own threads to report an outcome or a timeout, so it may never report either. The
 * library's timer therefore checks the attempt every 50 ms:
 * <ul>
 * <li>Once the client or its resources are shut down, the attempt fails, and any thread that is blocked in Lettuce's
 *     connect method is interrupted.
 * <li>Netty assigns connections to its event loops round robin, and a connection that gets a blocked loop neither opens
 *     nor times out. If any loop is known to be blocked, Lettuce's connect method is called a few more times, to get a
 *     free loop. That waits until there is one, because the loops may be busy with the handshakes of earlier calls.
 * <li>If the outcome is lost for any other reason, the attempt fails well after Lettuce's timeouts should have ended
 *     it.
 * </ul>
 * The first outcome counts, and a connection that opens later is closed.
 */
public final class ConnectAttempt<T> {

    private static final Duration TICK_PERIOD = Duration.ofMillis(50);
    private static final int MAX_EXTRA_ROUNDS = 4;
    private static final String SHUT_DOWN_MESSAGE = "the client was shut down";
    /** Allows for what Lettuce's timeouts do not cover: loading classes, resolving names and fetching credentials. */
    private static final Duration TIMEOUT_MARGIN = Duration.ofMinutes(1);

    private final BooleanSupplier clientShutDown;
    private final Duration timeout;
    private final Supplier<? extends CompletionStage<T>> connectCall;
    private final MonoSink<T> sink;
    /** Only the thread that runs the ticks uses these three fields. */
    private int extraRounds;
    private @Nullable Future<?> probe;
    private long probeTick;
    @GuardedBy("this")
    private boolean settled;
    @GuardedBy("this")
    private final Set<Thread> threadsInLettuce = new HashSet<>();

    private ConnectAttempt(BooleanSupplier clientShutDown, Duration timeout,
            Supplier<? extends CompletionStage<T>> connectCall, MonoSink<T> sink) {
        this.clientShutDown = clientShutDown;
        this.timeout = timeout;
        this.connectCall = connectCall;
        this.sink = sink;
    }

    /**
     * Do not cancel the returned {@code Mono}, or the connection would stay open.
     *
     * @param address used only to compute the time limit
     */
    public static <T> Mono<T> connect(AbstractRedisClient client, RedisURI address,
            Supplier<? extends CompletionStage<T>> connecting) {
        Duration limit = client.getOptions().getSocketOptions().getConnectTimeout().plus(address.getTimeout())
                .plus(TIMEOUT_MARGIN);
        return ConnectAttempt.<T>connectWithTimeout(limit, client, connecting).doOnNext(result -> {
            if (result instanceof StatefulConnection<?, ?> connection) {
                HiddenField.checkChannel(client, connection);
            }
        });
    }

    public static <T> Mono<T> connectWithBlockingCall(AbstractRedisClient client, RedisURI address,
            Supplier<T> connecting) {
        return connect(client, address, () -> CompletableFuture.completedFuture(connecting.get()));
    }

    static <T> Mono<T> connectWithTimeout(Duration limit, AbstractRedisClient client,
            Supplier<? extends CompletionStage<T>> connecting) {
        return Mono.create(sink ->
                new ConnectAttempt<>(HiddenField.shutdownOf(client), limit, connecting, sink).start());
    }

    /**
     * Runs a step that may block, but needs no event loop. The result is empty if the step returns {@code null}, and
     * fails if the step throws anything, even an {@code Error}.
     */
    public static <T> Mono<T> runOnConnectThread(Callable<@Nullable T> step) {
        return Mono.fromCallable(() -> {
            try {
                return step.call();
            } catch (Error fatal) {
                throw ConnectFailures.toNonFatalException(fatal);
            }
        }).subscribeOn(LibraryThreads.blockingTaskScheduler());
    }

    private void start() {
        sink.onDispose(TimeSource.SYSTEM.delay(TICK_PERIOD).repeat().index()
                .subscribe(tick -> failOrStartExtraConnections(tick.getT1() + 1)));
        scheduleConnectCall();
    }

    /** Time is measured in ticks, so that a pause of the process does not count against the limit. */
    private void failOrStartExtraConnections(long ticks) {
        if (clientShutDown.getAsBoolean()) {
            failUnlessSettled(new RedisConnectionException(SHUT_DOWN_MESSAGE));
        } else if (TICK_PERIOD.multipliedBy(ticks).compareTo(timeout) > 0) {
            failUnlessSettled(new RedisConnectionException("Lettuce has neither connected nor failed within "
                    + timeout));
        } else if (EventLoopWatchdog.isAnyLoopBlocked() && extraRounds < MAX_EXTRA_ROUNDS && findsFreeLoop(ticks)) {
            extraRounds++;
            // Other connections, such as those to Sentinels, take their turns too. If the client has only two loops, a
            // single retry could therefore get the same one every time.
            scheduleConnectCall();
            scheduleConnectCall();
        }
    }

    /** A loop is free if it runs a probe by the next tick. Each round needs a new one, as it adds to the load. */
    private boolean findsFreeLoop(long tick) {
        if (probe == null) {
            probe = EventLoopWatchdog.probeForFreeLoop();
            probeTick = tick;
        } else if (probe.isDone()) {
            probe = null;
            return tick == probeTick + 1;
        }
        return false;
    }

    private void scheduleConnectCall() {
        LibraryThreads.blockingTaskScheduler().schedule(() -> {
            try {
                invokeConnectCall().whenComplete((result, failure) -> {
                    if (failure == null) {
                        emitOrCloseIfLate(result);
                    } else {
                        failUnlessSettled(failure instanceof CompletionException && failure.getCause() != null
                                ? failure.getCause() : failure);
                    }
                });
            } catch (Throwable thrown) {
                failUnlessSettled(thrown);
            }
        });
    }

    private CompletionStage<T> invokeConnectCall() {
        synchronized (this) {
            // A client that was shut down would start new event loops and never stop them.
            if (settled || clientShutDown.getAsBoolean()) {
                throw new RedisConnectionException(SHUT_DOWN_MESSAGE);
            }
            threadsInLettuce.add(Thread.currentThread());
        }
        try {
            return connectCall.get();
        } finally {
            synchronized (this) {
                threadsInLettuce.remove(Thread.currentThread());
            }
        }
    }

    private void emitOrCloseIfLate(T result) {
        // Threads that are opening extra connections must not be interrupted, or they would stop waiting for those
        // connections, which would then never be closed.
        if (trySettle(false)) {
            sink.success(result);
        } else {
            closeIfConnection(result);
        }
    }

    /** Lettuce warns if a connection is closed twice. */
    private static void closeIfConnection(Object result) {
        if (result instanceof StatefulConnection<?, ?> connection
                && !(connection instanceof RedisChannelHandler<?, ?> handler && handler.isClosed())) {
            connection.closeAsync();
        }
    }

    private void failUnlessSettled(Throwable failure) {
        if (trySettle(clientShutDown.getAsBoolean())) {
            sink.error(ConnectFailures.toNonFatalException(failure));
        }
    }

    private synchronized boolean trySettle(boolean interruptThreads) {
        if (interruptThreads) {
            threadsInLettuce.forEach(Thread::interrupt);
        }
        boolean first = !settled;
        settled = true;
        return first;
    }
}
