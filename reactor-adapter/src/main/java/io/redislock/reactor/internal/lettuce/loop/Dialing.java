package io.redislock.reactor.internal.lettuce.loop;

import io.lettuce.core.api.StatefulConnection;
import io.redislock.reactor.internal.time.LibraryThreads;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.MonoSink;

/**
 * Opens one connection with Lettuce, on a thread that may block: even its asynchronous connects may do so, to resolve a
 * name or credentials.
 *
 * <p>Netty assigns connections to its event loops in turn. One that gets a blocked loop neither opens nor times out. So
 * while a loop is known to be blocked, further attempts are made, and the first outcome counts.
 */
public final class Dialing<T extends StatefulConnection<?, ?>> {

    private static final Duration PAUSE = Duration.ofMillis(50);
    private static final int FURTHER_ROUNDS = 4;

    private final Supplier<CompletionStage<T>> connecting;
    private final MonoSink<T> sink;
    private final AtomicBoolean settled = new AtomicBoolean();

    private Dialing(Supplier<CompletionStage<T>> connecting, MonoSink<T> sink) {
        this.connecting = connecting;
        this.sink = sink;
    }

    /** Must not be cancelled, or the connection would stay open. */
    public static <T extends StatefulConnection<?, ?>> Mono<T> connect(Supplier<CompletionStage<T>> connecting) {
        return Mono.create(sink -> new Dialing<>(connecting, sink).start());
    }

    private void start() {
        Disposable further = Time.SYSTEM.delay(PAUSE).repeat()
                .filter(tick -> LoopWatch.isAnyBlocked())
                .take(FURTHER_ROUNDS)
                .subscribe(tick -> {
                    // Two at once: with Sentinel an attempt takes two turns, so single ones would keep their loops.
                    attempt();
                    attempt();
                });
        sink.onDispose(further);
        attempt();
    }

    private void attempt() {
        Mono.fromCompletionStage(connecting).subscribeOn(LibraryThreads.connecting()).subscribe(connection -> {
            if (settled.compareAndSet(false, true)) {
                sink.success(connection);
            } else {
                connection.closeAsync();
            }
        }, failure -> {
            if (settled.compareAndSet(false, true)) {
                sink.error(failure);
            }
        });
    }
}
