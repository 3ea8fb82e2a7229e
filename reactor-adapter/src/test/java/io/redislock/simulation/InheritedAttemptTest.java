package io.redislock.simulation;

import static io.redislock.simulation.SimulationLoop.MILLI;
import static io.redislock.simulation.SimulationLoop.NEVER;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.simulation.SimulationLoop.ThreadRole;
import io.redislock.test.internal.InMemoryRedisServer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;

/** Which fencing token a waiter gets if the call ahead of it leaves before its reply. Times are in milliseconds. */
class InheritedAttemptTest {

    private static final LockOptions FENCED = LockOptions.defaults().jitter(0).fenced();

    private final SimulatedWorld world = new SimulatedWorld(1,
            new Scenario(Scenario.Shape.MIXED, Set.of(), Set.of(), 2, NEVER, MILLI / 2, 0, FENCED.expiry()));
    private final InMemoryRedisServer redis = new InMemoryRedisServer(() -> world.loop.now() / MILLI * MILLI);
    /** In the order in which the work began. */
    private final List<Long> tokens = new ArrayList<>();
    private SimulatedInstance slow;
    private SimulatedInstance other;

    @BeforeEach
    void start() {
        world.servers.add(redis);
        slow = new SimulatedInstance(world, 1, new SeededRandom(1));
        other = new SimulatedInstance(world, 2, new SeededRandom(2));
    }

    @Test
    void laterCallGetsNoTokenFromBeforeAFlush() {
        delayReplies();
        call(slow, FENCED.commandTimeout(Duration.ofMillis(50)));
        pass(100);
        redis.flush();
        call(other, FENCED);
        call(slow, FENCED);
        pass(500);

        assertThat(tokens).hasSize(2).doesNotHaveDuplicates().isSorted();
    }

    static List<LockOptions> sharedKinds() {
        return List.of(FENCED.readLock(), FENCED.permits(2));
    }

    @ParameterizedTest
    @MethodSource("sharedKinds")
    void laterCallGetsNoTokenFromBeforeAnotherHolderOfASharedKey(LockOptions kind) {
        delayReplies();
        call(slow, kind).dispose();
        call(other, kind);
        call(slow, kind);
        pass(500);

        assertThat(tokens).hasSize(2).doesNotHaveDuplicates().isSorted();
    }

    @Test
    void callThatWasWaitingWhenTheAttemptBeganInheritsIt() {
        redis.connect(null).getAndSet("key", "rival", Duration.ofMillis(100));
        Disposable requester = call(slow, FENCED);
        call(slow, FENCED);
        delayReplies();
        pass(100); // the key has expired, and the next attempt has acquired it
        requester.dispose();
        pass(500);

        assertThat(tokens).hasSize(1);
        assertThat(world.history.timeline("key", NEVER, 100)).filteredOn(line -> line.contains("1 granted"))
                .hasSize(1);
    }

    private void delayReplies() {
        slow.links.get(0).applyFault(Fault.LATE_REPLIES, 500 * MILLI);
    }

    /** Makes a call with instant work, and lets 10 ms pass. */
    private Disposable call(SimulatedInstance instance, LockOptions options) {
        Disposable.Swap call = Disposables.swap();
        instance.machine.scheduleAfter(0, ThreadRole.APPLICATION, () -> call.update(instance.locks
                .withLock("key", options, lock -> Mono.just(tokens.add(lock.fencingToken().orElseThrow())))
                .onErrorComplete().subscribe()));
        pass(10);
        return call;
    }

    private void pass(long millis) {
        world.loop.runFor(millis * MILLI);
    }
}
