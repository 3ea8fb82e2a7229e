package io.redislock.reactor.threads;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisNode;
import io.redislock.testsupport.ReplicatedRedis;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** One WAIT acknowledges several writes, and the work of the first one blocks the event loop. */
@Tag("slow")
class BlockedReplicaBatchTest {

    private static final LockOptions ONE_REPLICA = LocksFixture.PATIENT.replicas(1);

    @RegisterExtension
    final ApplicationFixture application = new ApplicationFixture();

    private RedisNode replica;
    private RedisCommands<String, String> primary;
    private ReactiveRedisLocks locks;
    private ThreadBlocker blocker;

    @BeforeEach
    void connect() {
        ReplicatedRedis servers = application.closeAfterTest(ReplicatedRedis.start(1));
        replica = servers.nodes().stream().filter(node -> !node.acceptsWrites()).findFirst().orElseThrow();
        primary = application.rivalConnection(servers.primary());
        locks = application.connectLocks(application.builder(servers.primary().uri()).defaults(ONE_REPLICA));
        blocker = application.newBlocker();
    }

    @Test
    void renewalKeepsItsLease() {
        Duration expiry = Duration.ofSeconds(12);
        RedisLock job = locks.acquire("job", ONE_REPLICA.expiry(expiry).aroundWork()).block(Await.PATIENCE);
        beginBatchWithBlockingWork();
        AtomicLong left = new AtomicLong(Long.MAX_VALUE);
        Await.until("a renewal has run", () -> left.getAndSet(primary.pttl("job")) < left.get());

        acknowledgeBatch();

        Await.within(expiry, () -> !job.isAcquired());
        assertThat(job.isAcquired()).isTrue();
    }

    @Test
    void acquisitionIsGrantedWhenOtherCallsLeaveTheLoop() {
        beginBatchWithBlockingWork();
        CompletableFuture<String> unrelated = acquireOnPrimary("unrelated", ONE_REPLICA, Mono.just("served"));

        acknowledgeBatch();

        UnrelatedJobs.assertCallsAreServed(locks);
        assertThat(unrelated).succeedsWithin(Await.PATIENCE).isEqualTo("served");
    }

    @Test
    void furtherBlockingWorkLeavesTheOtherLoopFree() {
        beginBatchWithBlockingWork();
        acquireOnPrimary("second culprit", ONE_REPLICA, Mono.fromRunnable(blocker::block));

        acknowledgeBatch();

        UnrelatedJobs.assertCallsAreServed(locks);
        blocker.awaitBlocked(2);
    }

    /** No loop is left for a new connection, which would end the session. */
    @Test
    void acquisitionIsGrantedByItsTimeoutOnAThreadThatAllowsBlock() {
        beginBatchWithBlockingWork();
        CompletableFuture<Boolean> allowsBlock = new CompletableFuture<>();
        acquireOnPrimary("unrelated", ONE_REPLICA.commandTimeout(Duration.ofSeconds(5)),
                Mono.fromRunnable(() -> allowsBlock.complete(!Schedulers.isInNonBlockingThread())));

        acknowledgeBatch();
        application.loops().forEach(loop -> loop.execute(blocker::block));

        assertThat(allowsBlock).succeedsWithin(Await.PATIENCE).isEqualTo(true);
    }

    /** While one WAIT lasts, further writes gather for the next. */
    private void beginBatchWithBlockingWork() {
        replica.pause();
        acquireOnPrimary("earlier", ONE_REPLICA, Mono.never());
        Await.until("a WAIT blocks", () -> primary.clientList().lines()
                .anyMatch(client -> client.contains(" flags=b ") && client.contains(" cmd=wait ")));
        acquireOnPrimary("culprit", ONE_REPLICA, Mono.fromRunnable(blocker::block));
    }

    private CompletableFuture<String> acquireOnPrimary(String key, LockOptions options, Mono<String> work) {
        CompletableFuture<String> result = locks.withLock(key, options, lock -> work).toFuture();
        Await.until("the primary has " + key, () -> primary.exists(key) == 1);
        return result;
    }

    private void acknowledgeBatch() {
        locks.query("any").block(Await.PATIENCE); // its reply follows those to the writes
        replica.resume();
        blocker.awaitBlocked(1);
    }
}
