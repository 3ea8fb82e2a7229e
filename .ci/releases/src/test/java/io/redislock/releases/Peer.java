package io.redislock.releases;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.async.RedisAsyncCommands;
import io.lettuce.core.cluster.RedisClusterClient;
import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.reactor.FencedWrites;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * An application that answers each command on its standard input with one line. It runs on every version, so it uses
 * only the API of the first release, except for the kinds "read" and "permit" and the command "holder".
 */
final class Peer {

    /** Longer than a test waits: neither an expiry nor a retry can stand in for a wake-up. */
    private static final Duration NEVER = Duration.ofMinutes(10);
    private static final LockOptions PATIENT = LockOptions.defaults()
            .expiry(NEVER).commandTimeout(NEVER).waitAtMost(NEVER);

    private final Map<String, RedisLock> held = new ConcurrentHashMap<>();
    private final Disposable.Swap contention = Disposables.swap();
    private final ReactiveRedisLocks locks;
    private final FencedWrites writes;
    private final RedisAsyncCommands<String, String> redis;

    private Peer(RedisClient client, ReactiveRedisLocks.Builder builder, PrintStream replies) {
        locks = builder.keyPrefix("app:lock:").listener(new LockListener() {
            @Override
            public void busyAttempt(String name, String key, long attempt) {
                if (name.equals("await") && attempt == 1) {
                    replies.println("waiting");
                }
            }
        }).build();
        writes = FencedWrites.create(client);
        redis = client.connect().async();
    }

    public static void main(String[] arguments) {
        PrintStream replies = System.out;
        System.setOut(System.err); // log output is no reply
        RedisClient client = RedisClient.create(arguments[0]);
        Peer peer = new Peer(client, Boolean.parseBoolean(arguments[1])
                ? ReactiveRedisLocks.builder(RedisClusterClient.create(arguments[0]))
                : ReactiveRedisLocks.builder(client), replies);
        new BufferedReader(new InputStreamReader(System.in)).lines()
                .forEach(line -> replies.println(peer.run(line.split(" ")).block()));
    }

    private Mono<?> run(String[] words) {
        String key = words[1];
        return switch (words[0]) {
            case "try" -> acquire(key, options(words[2]).waitAtMost(Duration.ZERO));
            case "await" -> acquire(key, options(words[2]).name("await").retry(100, NEVER).maxRetryDelay(NEVER));
            case "token" -> Mono.just(held.get(key).fencingToken().orElseThrow());
            case "extend" -> held.get(key).extend(NEVER);
            case "release" -> held.remove(key).release();
            case "holder" -> locks.inspect(key).map(info -> info.holders().get(0).instance().orElse("unknown"));
            case "increment" -> Flux.range(0, Integer.parseInt(words[3]))
                    .flatMap(round -> locks.withLock(key, options(words[2]), lock -> increment(key)), 4)
                    .count();
            case "contend" -> contend(key, Integer.parseInt(words[2]));
            case "stop" -> Mono.just(contention.update(Disposables.disposed()));
            case "set" -> writes.set(key, words[2], Long.parseLong(words[3]));
            case "delete" -> writes.delete(key, Long.parseLong(words[2]));
            default -> throw new IllegalArgumentException("Unknown command: " + words[0]);
        };
    }

    private Mono<String> acquire(String key, LockOptions options) {
        return locks.acquire(key, options).map(lock -> {
            held.put(key, lock);
            return "acquired";
        }).defaultIfEmpty("busy");
    }

    /** Starts callers that increment in a loop until "stop". Answers when the first has had the lock. */
    private Mono<String> contend(String key, int callers) {
        return Mono.create(reply -> contention.update(Flux.range(0, callers)
                .flatMap(caller -> locks.withLock(key, PATIENT, lock -> increment(key)).repeat())
                .index().filter(done -> done.getT1() == 0)
                .subscribe(first -> reply.success("contending"), reply::error)));
    }

    /** Loses updates unless the lock excludes others. */
    private Mono<String> increment(String key) {
        return Mono.fromCompletionStage(redis.get(key)).map(Long::parseLong).defaultIfEmpty(0L)
                .delayElement(Duration.ofMillis(1))
                .flatMap(count -> Mono.fromCompletionStage(redis.set(key, Long.toString(count + 1))));
    }

    private static LockOptions options(String kind) {
        return switch (kind) {
            case "fenced" -> PATIENT.fenced();
            case "read" -> PATIENT.readLock();
            case "permit" -> PATIENT.permits(2);
            default -> PATIENT;
        };
    }
}
