package io.redislock.spring.boot.guide;

import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.Locale;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;
import org.springframework.context.ConfigurableApplicationContext;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.MonoSink;

/** Endless work under a lock, which describes what happens to it and to its key in the words of the guide's table. */
final class ObservedWork {

    enum Form { SINGLE_RESULT, STREAM, BLOCKING, MONO_USING_WHEN, FLUX_USING_WHEN }

    private static final Duration SOON = Duration.ofSeconds(3);

    final String key = UUID.randomUUID().toString();

    private final Form form;
    private final RedisCommands<String, String> redis;
    private final CompletableFuture<RedisLock> begun = new CompletableFuture<>();
    private final CompletableFuture<String> stopped = new CompletableFuture<>();
    private final CompletableFuture<Boolean> mayReturn = new CompletableFuture<>();
    /** Keeps the pipeline reachable, as a real source would. */
    private volatile MonoSink<Void> source;

    ObservedWork(Form form, RedisCommands<String, String> redis) {
        this.form = form;
        this.redis = redis;
    }

    Mono<Void> under(ReactiveRedisLocks locks, LockOptions options) {
        return switch (form) {
            case SINGLE_RESULT -> locks.withLock(key, options, this::never);
            case STREAM -> locks.withLockMany(key, options, this::never).then();
            case BLOCKING -> locks.withLockCallable(key, options, this::blockUntilInterrupted).then();
            case MONO_USING_WHEN -> Mono.usingWhen(locks.acquire(key, options), this::never, RedisLock::release);
            case FLUX_USING_WHEN -> Flux.usingWhen(locks.acquire(key, options), this::never, RedisLock::release).then();
        };
    }

    private Mono<Void> never(RedisLock lock) {
        return Mono.create(sink -> {
            source = sink.onCancel(() -> stopped.complete("Cancelled"));
            begun.complete(lock);
        });
    }

    private boolean blockUntilInterrupted(RedisLock lock) {
        begun.complete(lock);
        try {
            new CountDownLatch(1).await();
        } catch (InterruptedException expected) {
            stopped.complete("Interrupted");
        }
        return mayReturn.join();
    }

    boolean isOfUsingWhen() {
        return form == Form.MONO_USING_WHEN || form == Form.FLUX_USING_WHEN;
    }

    boolean isBlocking() {
        return form == Form.BLOCKING;
    }

    boolean hasBegun() {
        return begun.isDone();
    }

    void letReturn() {
        mayReturn.complete(true);
    }

    String describeAfter(Runnable event) {
        int seconds = secondsUntilEnd(event, () -> false);
        return describeStop(seconds) + "; " + describeRelease();
    }

    String describeClosing(ConfigurableApplicationContext context) {
        Thread closing = new Thread(context::close);
        int seconds = secondsUntilEnd(closing::start, () -> !closing.isAlive());
        if (stopped.isDone()) {
            return describeStop(seconds) + "; " + describeRelease();
        }
        long millisLeft = redis.pttl(key);
        return (seconds > 0 ? "Awaited, then runs on" : "Runs on") + "; "
                + (millisLeft > 0 && millisLeft <= 5000 ? "expires in 5 s" : "has the TTL " + millisLeft);
    }

    String describeLoss(Runnable event) {
        Await.until("the work has begun", this::hasBegun);
        event.run();
        boolean gone = isFree();
        Await.until("the lock is lost", () -> begun.join().loss().isPresent());
        Await.within(SOON, stopped::isDone);
        return stopped.getNow("Runs on") + "; " + (gone ? "gone" : describeRelease());
    }

    String describeKeyWithoutReturn() {
        Await.until("the work is interrupted", stopped::isDone);
        if (isFree()) {
            return "is released while it runs on";
        }
        return Await.within(Duration.ofSeconds(40), this::isFree) ? "expires while it runs on" : "stays";
    }

    /** Rounds down to one of the limits that the library has, because a busy machine only adds time. */
    private int secondsUntilEnd(Runnable event, BooleanSupplier otherEnd) {
        Await.until("the work has begun", this::hasBegun);
        long start = System.nanoTime();
        event.run();
        Await.within(Duration.ofMinutes(1), () -> stopped.isDone() || otherEnd.getAsBoolean());
        long millis = Duration.ofNanos(System.nanoTime() - start).toMillis() + 500;
        return IntStream.of(0, 5, 20, 30, 60).filter(limit -> limit * 1000L <= millis).max().orElseThrow();
    }

    private String describeStop(int seconds) {
        String stop = stopped.getNow("Runs on");
        return seconds == 0 ? stop : "Gets " + seconds + " s, then " + stop.toLowerCase(Locale.ROOT);
    }

    private String describeRelease() {
        boolean keptForFunction = isBlocking() && !Await.within(Duration.ofMillis(200), this::isFree);
        letReturn();
        if (Await.within(SOON, this::isFree)) {
            return keptForFunction ? "released on return" : "released";
        }
        return Await.within(Duration.ofSeconds(40), this::isFree) ? "expires" : "stays";
    }

    private boolean isFree() {
        return redis.exists(key) == 0;
    }
}
