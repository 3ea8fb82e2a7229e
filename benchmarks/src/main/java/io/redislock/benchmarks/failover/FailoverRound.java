package io.redislock.benchmarks.failover;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.benchmarks.load.Load;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * Lets an event happen once, to an application that holds leases, acquires new locks and waits for a busy one, and to
 * another application that wants the keys of the leases.
 */
public final class FailoverRound {

    /**
     * What was measured.
     *
     * @param newLockMillis from the moment at which a server accepts writes again to the next new lock
     * @param waiterMillis from the event until the caller that waits has its lock or an error
     * @param holderMillis from the event until the last lease was renewed, suspect or lost for the first time
     * @param lost how many leases the application or the server no longer has
     * @param lossMillis from the event until the last loss was told; 0 without one
     * @param shared how many leases were still held by the application when the other one got their key
     */
    public record Outcome(double newLockMillis, double waiterMillis, double holderMillis, int lost, double lossMillis,
            int shared) {}

    private record NewLock(RedisLock lock, long nanos) {}

    public static final int LEASES = 100;

    private static final Duration PAUSE = Duration.ofMillis(10);
    private static final LockOptions ONCE = LockOptions.defaults().waitAtMost(Duration.ZERO);
    /** Fixed leases, so that the library adds no renewals to those that the round measures. */
    private static final LockOptions FIXED = LockOptions.defaults().noRenewal();

    private final Deployment deployment;
    private final LeaseNews news = new LeaseNews();
    private final ReactiveRedisLocks locks;
    private final ReactiveRedisLocks others;
    private final List<RedisLock> leases = new ArrayList<>();
    private final Queue<NewLock> newLocks = new ConcurrentLinkedQueue<>();
    private final Set<String> shared = ConcurrentHashMap.newKeySet();
    private volatile boolean measured;
    private volatile boolean over;

    private FailoverRound(Deployment deployment) {
        this.deployment = deployment;
        this.locks = deployment.connect(news);
        this.others = deployment.connect(new LockListener() { });
    }

    /** @param expiry of the leases, which are renewed */
    public static Outcome of(FailoverEvent event, Duration expiry) {
        try (Deployment deployment = event.prepare()) {
            return new FailoverRound(deployment).run(expiry);
        }
    }

    private Outcome run(Duration expiry) {
        acquireLeases(expiry);
        String busy = "busy";
        others.acquire(busy, FIXED).block(Await.PATIENCE);
        CompletableFuture<Void> acquiring = repeat(acquireNew());
        CompletableFuture<Void> competing = repeat(this::compete);
        CompletableFuture<Long> waiting = waitFor(busy);
        try {
            Load.sleep(0.1);
            long start = System.nanoTime();
            RedisServer primary = deployment.happen();
            long available = System.nanoTime();
            RedisCommands<String, String> server = commands(primary);
            server.del(busy);
            Await.until("there is a new lock", () -> firstNewLock(server, available) > 0);
            double newLock = firstNewLock(server, available);
            measured = true;
            Await.until("the caller that waits has an outcome", waiting::isDone);
            // What is not renewed until then is lost.
            Await.within(expiry.multipliedBy(2), () -> news.settled(available) == LEASES);
            return new Outcome(newLock, (waiting.join() - start) / 1e6, news.longestSilence(start),
                    lostOn(server), news.lastLoss(start), shared.size());
        } finally {
            over = true;
            acquiring.join();
            competing.join();
        }
    }

    /** Spreads them over the time between two renewals, so that some renewal is due at each moment. */
    private void acquireLeases(Duration expiry) {
        LockOptions renewed = LockOptions.defaults().name(LeaseNews.NAME).expiry(expiry).autoRenew(Duration.ofHours(1));
        for (int i = 0; i < LEASES; i++) {
            leases.add(locks.acquire("lease:" + i, renewed).blockOptional(Await.PATIENCE).orElseThrow());
            Load.sleep(expiry.toMillis() / 3000.0 / LEASES);
        }
    }

    private CompletableFuture<Long> waitFor(String busy) {
        return locks.acquire(busy)
                .doOnNext(lock -> lock.release().subscribe())
                .then()
                .onErrorComplete()
                .then(Mono.fromSupplier(System::nanoTime))
                .toFuture();
    }

    private Supplier<Mono<?>> acquireNew() {
        AtomicInteger count = new AtomicInteger();
        return () -> locks.acquire("new:" + count.incrementAndGet(), FIXED).doOnNext(lock -> {
            if (measured) {
                lock.release().subscribe();
            } else {
                newLocks.add(new NewLock(lock, System.nanoTime())); // kept, to see which server has it
            }
        });
    }

    /** The other application tries to acquire the key of each lease. */
    private Mono<?> compete() {
        return Flux.fromIterable(leases)
                .flatMap(lease -> others.acquire(lease.key(), ONCE).flatMap(taken -> {
                    if (lease.isAcquired()) {
                        shared.add(lease.key());
                    }
                    return taken.release();
                }).onErrorComplete(), LEASES)
                .then();
    }

    private CompletableFuture<Void> repeat(Supplier<Mono<?>> step) {
        return Mono.defer(step)
                .onErrorComplete()
                .then(Mono.delay(PAUSE))
                .repeat(() -> !over)
                .then()
                .toFuture();
    }

    private RedisCommands<String, String> commands(RedisServer server) {
        RedisClient client = RedisClient.create(server.uri());
        deployment.open(client::shutdown);
        return client.connect().sync();
    }

    /** Milliseconds from that moment to the next new lock on this server; 0 when there is none yet. */
    private double firstNewLock(RedisCommands<String, String> server, long since) {
        return newLocks.stream().filter(each -> each.nanos - since > 0 && server.exists(each.lock.key()) == 1)
                .mapToLong(each -> each.nanos - since).findFirst().orElse(0) / 1e6;
    }

    private int lostOn(RedisCommands<String, String> server) {
        return (int) leases.stream()
                .filter(lease -> !lease.isAcquired() || !lease.value().equals(server.get(lease.key())))
                .count();
    }
}
