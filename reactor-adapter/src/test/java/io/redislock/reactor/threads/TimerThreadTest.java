package io.redislock.reactor.threads;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.SetArgs;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.reactor.FencedWrites;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.reactivestreams.Publisher;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** What a timer causes reaches the application on another thread, and on none of the shared schedulers. */
@Tag("slow")
class TimerThreadTest {

    private static final String TIMER = "redislock-timer";
    private static final Duration BRIEF = Duration.ofMillis(300);
    private static final Duration LEASE = Duration.ofSeconds(3);
    private static final LockOptions IMPATIENT = LocksFixture.IMPATIENT.waitAtMost(BRIEF);

    @RegisterExtension
    final ApplicationFixture application = new ApplicationFixture();

    private final Set<String> seen = ConcurrentHashMap.newKeySet();
    private final Map<String, Throwable> onTheTimer = new ConcurrentHashMap<>();
    private EmbeddedRedis server;
    private FaultProxy proxy;
    private ReactiveRedisLocks locks;

    @BeforeEach
    void connect() {
        server = application.startServer();
        proxy = application.closeAfterTest(FaultProxy.to(server));
        LockListener listener = (LockListener) Proxy.newProxyInstance(getClass().getClassLoader(),
                new Class<?>[] {LockListener.class}, (self, method, arguments) -> {
                    see("listener " + method.getName());
                    return null;
                });
        locks = application.connectLocks(application.builder(proxy.uri()).listener(listener)
                .drainTimeout(BRIEF).closeTimeout(BRIEF));
        application.newBlocker().occupySharedSchedulers();
        // Else the name that is looked for would be stale, and the tests would prove nothing.
        locks.acquire("held").block(Await.PATIENCE);
        assertThat(Thread.getAllStackTraces().keySet()).anyMatch(thread -> thread.getName().startsWith(TIMER));
    }

    @AfterEach
    void nothingRanOnTheTimer() {
        proxy.reset();
        assertThat(onTheTimer).isEmpty();
    }

    @Test
    void timeoutsOfEveryOperation() {
        RedisLock extended = LocksFixture.acquire(locks, "extended", IMPATIENT);
        RedisLock released = LocksFixture.acquire(locks, "released", IMPATIENT);
        ReactiveRedisLocks impatient = application.connectLocks(application.builder(proxy.uri())
                .defaults(IMPATIENT.commandTimeout(LEASE)));
        FencedWrites writes = FencedWrites.create(application.client(proxy.uri()));
        proxy.blackhole(true);

        watch("acquire", locks.acquire("a", IMPATIENT));
        watch("fenced", locks.acquire("b", IMPATIENT.fenced()));
        watch("permit", locks.acquire("c", IMPATIENT.permits(2)));
        watch("reader", locks.acquire("d", IMPATIENT.readLock()));
        watch("replicas", locks.acquire("e", IMPATIENT.replicas(1)));
        watch("withLock", locks.withLock("f", IMPATIENT, lock -> Mono.empty()));
        watch("withLockMany", locks.withLockMany("g", IMPATIENT, lock -> Mono.empty()));
        watch("withLockCallable", locks.withLockCallable("h", IMPATIENT, lock -> null));
        watch("withLocks", locks.withLocks(List.of("i", "j"), IMPATIENT, both -> Mono.empty()));
        watch("extend of a handle", extended.extend(LEASE));
        watch("release of a handle", released.release());
        watch("take", impatient.take("k", "ours", LEASE));
        watch("extend", impatient.extend("k", "ours", LEASE));
        watch("release", impatient.release("k", "ours"));
        watch("query", impatient.query("k"));
        watch("inspect", impatient.inspect("k"));
        watch("fenced set", writes.set("l", "value", 1));
        watch("fenced delete", writes.delete("l", 2));

        await("acquire", "fenced", "permit", "reader", "replicas", "withLock", "withLockMany", "withLockCallable",
                "withLocks", "extend of a handle", "release of a handle", "take", "extend", "release", "query",
                "inspect", "fenced set", "fenced delete", "listener unavailable", "listener releaseFailed");
        watch("close of the writes", writes.close());
        watch("close", impatient.close());
        await("close of the writes", "close");
    }

    @Test
    void waitsThatEnd() {
        RedisCommands<String, String> rival = application.rivalConnection(server);
        rival.set("taken", "rival");
        rival.set("expires", "rival", SetArgs.Builder.px(500));
        LockOptions brief = locks.defaults().waitAtMost(BRIEF);

        watch("local holder", locks.acquire("held", brief));
        watch("other holder", locks.acquireOrFail("taken", brief));
        watch("retries", locks.acquire("held", locks.defaults().retry(3, Duration.ofMillis(20))));
        watch("second key", locks.withLocks(List.of("free", "taken"), brief, both -> Mono.empty()));
        watch("granted", locks.withLock("expires", lock -> Mono.fromRunnable(() -> see("work"))));
        watch("no replica", locks.acquire("unreplicated", IMPATIENT.replicas(1)));

        await("local holder", "other holder", "retries", "second key", "granted", "work", "no replica",
                "listener busyAttempt", "listener waitEnded", "listener notAcquired");
    }

    @Test
    void leasesThatEnd() {
        LockOptions lease = locks.defaults().expiry(LEASE);

        watch("unrenewed", locks.withLock("a", lease.noRenewal(), lock -> work("unrenewed", lock)));
        watch("successor", locks.withLock("a", lock -> Mono.fromRunnable(() -> see("successor works"))));
        watch("maximum", locks.withLockMany("b", lease.autoRenew(LEASE), lock -> work("maximum", lock)));
        watch("permit", locks.withLock("c", lease.permits(2).noRenewal(), lock -> work("permit", lock)));
        // Either lease may end first, and the other is then released.
        watch("keys", locks.withLocks(List.of("d", "e"), lease.noRenewal(),
                both -> work("keys", both.get("d")).and(work("keys", both.get("e")))));
        watch("at least", locks.withLock("f", lease.holdAtLeast(BRIEF), lock -> Mono.empty()));

        List.of("unrenewed", "maximum", "permit", "keys").forEach(this::awaitLoss);
        await("successor", "successor works", "at least", "listener lost");
    }

    @Test
    void renewalsThatFailAndTheNextElection() {
        LockOptions lease = locks.defaults().expiry(LEASE).commandTimeout(LEASE);
        AtomicInteger terms = new AtomicInteger();
        watch("renewed", locks.withLock("a", lease, lock -> work("renewed", lock)));
        watch("leader", locks.whileLeader("b", lease, lock -> work("term " + terms.incrementAndGet(), lock)));
        await("renewed works", "term 1 works");

        proxy.blackhole(true);
        awaitLoss("renewed");
        await("term 1 is cancelled", "listener suspect");
        proxy.reset();
        proxy.cut();

        await("term 2 works");
    }

    @Test
    void closeThatEndsADrain() {
        watch("holder", locks.withLock("a", lock -> work("holder", lock)));
        watch("leader", locks.whileLeader("b", lock -> work("leader", lock)));
        watch("waiter", locks.acquire("held"));
        await("holder works", "leader works");
        proxy.blackhole(true);

        watch("close", locks.close());

        awaitLoss("holder");
        await("close", "waiter", "leader", "leader is cancelled");
    }

    @Test
    void connectThatIsNotAnswered() {
        RedisURI uri = RedisURI.create(proxy.uri());
        uri.setTimeout(BRIEF);
        RedisClient client = application.client(proxy.uri());
        proxy.blackhole(true);

        watch("locks", ReactiveRedisLocks.connect(client, uri));
        watch("writes", FencedWrites.connect(client, uri));

        await("locks", "writes");
    }

    private Mono<Void> work(String name, RedisLock lock) {
        lock.lost().subscribe(reason -> see(name + " is told"));
        return Mono.<Void>never().doOnRequest(any -> see(name + " works"))
                .doOnCancel(() -> see(name + " is cancelled"));
    }

    private void watch(String name, Publisher<?> call) {
        Flux.from(call).materialize().subscribe(signal -> see(signal.isOnNext() ? name + " emits" : name));
    }

    private void see(String what) {
        if (Thread.currentThread().getName().startsWith(TIMER)) {
            onTheTimer.put(what, new Throwable(what));
        }
        seen.add(what);
    }

    private void awaitLoss(String name) {
        await(name, name + " is cancelled", name + " is told");
    }

    private void await(String... events) {
        Await.within(Await.PATIENCE, () -> seen.containsAll(List.of(events)));
        assertThat(seen).contains(events);
    }
}
