package io.redislock.reactor.internal.lettuce;

import io.lettuce.core.RedisConnectionException;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.MonoSink;

/**
 * An attempt to connect that fails once its client is shut down. Lettuce may never end such an attempt, because its
 * outcome and its timeout both depend on event loops that have ended with the client.
 */
final class ClientAttempt {

    private static final Duration CHECK = Duration.ofMillis(100);

    private final MonoSink<Connections> sink;
    /** This field and the following one are guarded by this object's monitor. */
    private boolean settled;
    private @Nullable Thread subscribing;

    private ClientAttempt(MonoSink<Connections> sink) {
        this.sink = sink;
    }

    /**
     * Must not be cancelled, or the connections would stay open.
     *
     * @param connecting may block the subscribing thread, which must be the library's: it may be interrupted
     */
    static Mono<Connections> of(Mono<Connections> connecting, BooleanSupplier shutDown) {
        return Mono.create(sink -> new ClientAttempt(sink).start(connecting, shutDown));
    }

    static RedisConnectionException stopped() {
        return new RedisConnectionException("the connection factory is stopped");
    }

    private void start(Mono<Connections> connecting, BooleanSupplier shutDown) {
        subscribingOn(Thread.currentThread());
        sink.onDispose(Time.SYSTEM.delay(CHECK).repeat().any(tick -> shutDown.getAsBoolean())
                .subscribe(any -> giveUp()));
        try {
            connecting.subscribe(this::connected, this::failed);
        } finally {
            subscribingOn(null);
        }
    }

    private void connected(Connections made) {
        if (settles()) {
            sink.success(made);
        } else {
            made.close().onErrorComplete().subscribe();
        }
    }

    private void failed(Throwable failure) {
        if (settles()) {
            sink.error(failure);
        }
    }

    private void giveUp() {
        synchronized (this) {
            if (!settles()) {
                return;
            }
            if (subscribing != null) {
                subscribing.interrupt();
            }
        }
        sink.error(stopped());
    }

    private synchronized boolean settles() {
        boolean first = !settled;
        settled = true;
        return first;
    }

    private synchronized void subscribingOn(@Nullable Thread thread) {
        subscribing = thread;
    }
}
