package io.redislock.examples.quickstart;

import java.time.Duration;

import io.lettuce.core.RedisClient;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.micrometer.MicrometerLockListener;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Locks that are renewed, and lost all the same: what the work, its caller and an operator learn of it. */
final class LosingUse {

    private final MeterRegistry registry = new SimpleMeterRegistry(); // an application has one already
    private final ReactiveRedisLocks locks;
    private final Story story;

    /** Connects, as the program does at its start. */
    LosingUse(RedisClient client, Story story) {
        // snippet: metrics
        ReactiveRedisLocks locks = ReactiveRedisLocks.builder(client)
                .keyPrefix("quickstart:")
                .listener(new MicrometerLockListener(registry))
                .build();
        // end
        this.locks = locks;
        this.story = story;
    }

    Mono<Void> chapter() {
        // snippet: renew
        LockOptions renewed = locks.defaults()
                .name("nightly") // metrics tag
                .expiry(Duration.ofSeconds(30)) // renewed every 10 s
                .autoRenew(Duration.ofMinutes(10)); // maximum hold
        // end
        Mono<String> report = locks.withLock("report", renewed, lock -> write(lock))
                .onErrorResume(LockLostException.class, lost -> Mono.just("report: LOST, reason " + lost.reason()));
        // snippet: watch
        Flux<String> sent = Flux.usingWhen(
                locks.acquire("outbox", renewed),
                lock -> messages()
                        .concatMap(message -> send(lock, message))
                        .takeUntilOther(lock.lost()),
                RedisLock::release);
        // end
        return story.chapter("Losing: the keys of two locks, report and outbox, are deleted while they are held",
                report.doOnNext(story::tell)
                        .thenMany(sent)
                        .doOnNext(story::tell)
                        .then(Mono.<Void>fromRunnable(this::tellMeters))
                        .then(locks.close()));
    }

    private Mono<String> write(RedisLock lock) {
        return somebodyDeletesTheKeyOf(lock).thenReturn("the report is written");
    }

    private static Flux<String> messages() {
        return Flux.just("first", "second", "third");
    }

    private Mono<String> send(RedisLock lock, String message) {
        if (message.equals("first")) {
            return Mono.just("outbox: the first message is sent");
        }
        // The next renewal would find out. Extending by hand does so at once.
        return somebodyDeletesTheKeyOf(lock)
                .then(lock.extend(Duration.ofSeconds(30)))
                .then(Mono.<String>never())
                .doOnCancel(() -> story.tell("outbox: " + lock.state() + ", so the next message is cancelled"));
    }

    /** Here with its value, but a DEL of any client does the same. */
    private Mono<Boolean> somebodyDeletesTheKeyOf(RedisLock lock) {
        return locks.release(lock.key(), lock.value());
    }

    private void tellMeters() {
        double deleted = registry.get("redislock.losses")
                .tags("lock", "nightly", "reason", "deleted").counter().count();
        double held = registry.get("redislock.held").tag("lock", "nightly").gauge().value();
        story.tell(String.format("meters: %.0f locks lost, %.0f held", deleted, held));
    }
}
