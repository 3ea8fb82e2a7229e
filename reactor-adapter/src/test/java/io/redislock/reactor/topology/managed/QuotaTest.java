package io.redislock.reactor.topology.managed;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.ScriptOutputType;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Flux;

/** Services count commands, and refuse them in their own words when there are too many. */
@Tag("slow")
class QuotaTest {

    private static final String QUOTA_ERROR = "ERR max requests limit exceeded";
    private static final int CALLS = 100;
    private static final Duration REJECTION_PERIOD = Duration.ofSeconds(4);

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final AtomicInteger commands = new AtomicInteger();

    @Test
    void rejectedCallsCostFewCommandsAndLeaveNoKey() {
        RedisServer server = deployment.closeAfterTest(RedisServer.start());
        FaultProxy proxy = deployment.closeAfterTest(FaultProxy.to(server));
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(proxy.uri()));
        Deployment.assertLockWorks(locks, "loads the scripts");
        // The acquisitions run all the same, and their releases do not. None is sent while the errors are held back.
        proxy.answerWithError(QUOTA_ERROR, true, counted(command -> true));
        proxy.delayReplies(Await.PATIENCE);
        CompletableFuture<Void> rejected = Flux.range(0, CALLS)
                .flatMap(call -> locks.acquire("key:" + call).onErrorComplete(LockUnavailableException.class))
                .then().toFuture();
        Await.until("all keys are set", () -> deployment.adminConnection(server).dbsize() == CALLS);
        proxy.answerWithError(QUOTA_ERROR, false, counted(command -> true));
        proxy.delayReplies(Duration.ZERO);
        assertThat(rejected).succeedsWithin(Await.PATIENCE);

        assertThat(Await.within(REJECTION_PERIOD, () -> commands.get() > 5 * CALLS)).as("%s commands", commands)
                .isFalse();
        assertThat(deployment.adminConnection(server).dbsize()).isEqualTo(CALLS);

        proxy.answerWithError(QUOTA_ERROR, false, command -> false);
        Await.until("all keys are released", () -> deployment.adminConnection(server).dbsize() == 0);
    }

    @Test
    void releasesThatKeepFailingDelayNoOther() {
        RedisServer server = deployment.closeAfterTest(RedisServer.start());
        FaultProxy proxy = deployment.closeAfterTest(FaultProxy.to(server));
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(
                deployment.closeAfterTest(RedisClient.create(proxy.uri()))).closeTimeout(Duration.ZERO));
        List<RedisLock> broken = Flux.range(0, 20 * CALLS).flatMap(call -> locks.acquireOrFail("broken:" + call))
                .collectList().block(Await.PATIENCE);
        RedisLock other = locks.acquireOrFail("other").block(Await.PATIENCE);
        for (RedisLock lock : broken) {
            deployment.adminConnection(server)
                    .eval("redis.call('DEL', KEYS[1]) return redis.call('LPUSH', KEYS[1], '')",
                    ScriptOutputType.INTEGER, lock.key());
        }
        broken.forEach(lock -> lock.release().onErrorComplete().subscribe());
        proxy.answerWithError("ERR internal error", false,
                command -> command.contains(" other ") && commands.incrementAndGet() <= 3);

        other.release().onErrorComplete().subscribe();

        Await.until("it is released", () -> deployment.adminConnection(server).exists("other") == 0);
    }

    @Test
    void trackingIsNotTriedAgainOnAServerThatDoesNotKnowIt() {
        FaultProxy proxy = deployment.closeAfterTest(FaultProxy.to(deployment.closeAfterTest(RedisServer.start())));
        proxy.answerWithError("ERR unknown subcommand 'TRACKING'", false,
                counted(command -> command.startsWith("CLIENT TRACKING")));
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(proxy.uri()));
        Await.until("it uses Pub/Sub", () -> locks.notifications().startsWith("Pub/Sub"));

        assertThat(Await.within(REJECTION_PERIOD, () -> commands.get() > 1)).isFalse();
    }

    @Test
    @Tag("thorough")
    void idleProcessWithoutTrackingSendsOneCommandForEachHeartbeat() {
        FaultProxy proxy = deployment.closeAfterTest(FaultProxy.to(deployment.closeAfterTest(RedisServer.start())));
        List<String> sent = new CopyOnWriteArrayList<>();
        proxy.answerWithError("ERR unknown subcommand 'TRACKING'", false,
                command -> sent.add(command) && command.startsWith("CLIENT TRACKING"));
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(proxy.uri()));
        Await.until("it uses Pub/Sub", () -> locks.notifications().startsWith("Pub/Sub"));
        sent.clear();

        Await.until("there is a heartbeat", () -> !sent.isEmpty());

        assertThat(Await.within(Duration.ofSeconds(1), () -> sent.size() > 1)).as("%s", sent).isFalse();
    }

    private Predicate<String> counted(Predicate<String> refused) {
        return command -> refused.test(command) && commands.incrementAndGet() > 0;
    }
}
