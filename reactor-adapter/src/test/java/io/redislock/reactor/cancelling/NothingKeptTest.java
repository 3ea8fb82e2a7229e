package io.redislock.reactor.cancelling;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Disconnects;
import io.redislock.reactor.support.EventLog;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import java.lang.ref.Reference;
import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.reactivestreams.Publisher;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

import static org.assertj.core.api.Assertions.assertThat;

/** A call that has ended keeps nothing of its caller in memory, long before the client's own timeout of a minute. */
class NothingKeptTest {

    private static final int CALLS = 500;
    /** A queue somewhere may hold on to its last element. */
    private static final int ALLOWED = CALLS / 50;
    private static final LockOptions BRIEF = LockOptions.defaults().commandTimeout(Duration.ofMillis(20));

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onTheSharedServer();

    private final List<WeakReference<byte[]>> requests = new CopyOnWriteArrayList<>();

    @Test
    void finishedCallsKeepNothing() {
        Flux.range(0, CALLS)
                .flatMap(i -> call(request -> FIXTURE.locks().withLock(FIXTURE.freshKey(),
                        lock -> Mono.fromSupplier(() -> request.length))), 16)
                .blockLast(Await.PATIENCE);

        assertNothingIsKept();
    }

    /** Lettuce keeps a withdrawn command until it reconnects. */
    @Test
    void callsThatFailedInAnOutageKeepNothing() {
        ReactiveRedisLocks locks = locksWhoseReconnectHangs();

        Flux.range(0, CALLS)
                .flatMap(i -> call(request -> locks.acquire(FIXTURE.freshKey(), BRIEF).map(lock -> request.length)),
                        100)
                .blockLast(Await.PATIENCE);

        assertNothingIsKept();
    }

    @Test
    void callsThatWereCancelledInAnOutageKeepNothing() {
        ReactiveRedisLocks locks = locksWhoseReconnectHangs();

        for (int i = 0; i < CALLS; i++) {
            call(request -> locks.withLock(FIXTURE.freshKey(), BRIEF, lock -> Mono.just(request.length)))
                    .subscribe().dispose();
        }

        assertNothingIsKept();
    }

    /** A reconnect that fails would end all commands, and so hide what they keep. */
    private ReactiveRedisLocks locksWhoseReconnectHangs() {
        FaultProxy proxy = FIXTURE.proxy();
        RedisClient client = FIXTURE.client(proxy.uri(), ClientOptions.create());
        ReactiveRedisLocks locks = FIXTURE.locks(client, builder -> builder);
        locks.query(FIXTURE.freshKey()).block(Await.PATIENCE);
        Disconnects disconnects = Disconnects.of(client);
        proxy.blackhole(true);
        proxy.cut();
        disconnects.awaitOne();
        return locks;
    }

    @Test
    void contextThatOutlivesALeadersTermDoesNotKeepItsLock() {
        AtomicReference<WeakReference<RedisLock>> led = new AtomicReference<>();
        ContextView context = FIXTURE.locks().whileLeader(FIXTURE.freshKey(), lock -> {
            led.set(new WeakReference<>(lock));
            return Mono.deferContextual(Mono::just);
        }).blockLast(Await.PATIENCE);

        Await.until("the garbage collector has found the lock", () -> {
            System.gc();
            return led.get().get() == null;
        });
        Reference.reachabilityFence(context);
    }

    /** Other ways to drop one, and what keeps one, are in {@link DroppedHandleTest}. */
    @Test
    @Tag("slow")
    void renewedLockWhoseHandleWasDroppedIsReleased() {
        EventLog events = new EventLog();
        String key = FIXTURE.freshKey();
        FIXTURE.locks(builder -> builder.listener(events))
                .acquire(key, LocksFixture.PATIENT.expiry(Duration.ofSeconds(9)).autoRenew(Duration.ofHours(1)))
                .flatMap(lock -> lock.extend(Duration.ofMinutes(10))) // so that it cannot be over before that
                .block(Await.PATIENCE);

        Await.until("it is released when it should be renewed", () -> {
            System.gc();
            return events.names().contains("released");
        });
        assertThat(FIXTURE.exists(key)).isFalse();
    }

    private Mono<Void> call(Function<byte[], Publisher<?>> call) {
        return Mono.defer(() -> {
            byte[] request = new byte[1_000];
            requests.add(new WeakReference<>(request));
            return Flux.from(call.apply(request)).onErrorComplete().then();
        });
    }

    private void assertNothingIsKept() {
        assertThat(requests).hasSize(CALLS);
        Await.until("the garbage collector has found them", () -> {
            System.gc();
            return requests.stream().filter(request -> request.get() != null).count() <= ALLOWED;
        });
    }
}
