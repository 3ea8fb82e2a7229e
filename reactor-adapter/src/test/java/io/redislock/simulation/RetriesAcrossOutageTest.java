package io.redislock.simulation;

import static io.redislock.simulation.SimulationLoop.MILLI;
import static io.redislock.simulation.SimulationLoop.NEVER;
import static io.redislock.simulation.SimulationLoop.SECOND;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.simulation.SimulationLoop.ThreadRole;
import io.redislock.test.internal.InMemoryRedisServer;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import reactor.core.publisher.Mono;

/** A nested call that rides out an outage during a retry delay keeps its schedule. */
class RetriesAcrossOutageTest {

    private static final String KEY = "key";
    private static final LockOptions OPTIONS = LockOptions.defaults().jitter(0).commandTimeout(Duration.ofMillis(200));

    private final SimulatedWorld world = new SimulatedWorld(1,
            new Scenario(Scenario.Shape.MIXED, Set.of(), Set.of(), 2, NEVER, MILLI / 2, 0, OPTIONS.expiry()));
    private final InMemoryRedisServer redis = new InMemoryRedisServer(() -> world.loop.now() / MILLI * MILLI);
    private SimulatedInstance holder;
    private SimulatedInstance waiter;

    @BeforeEach
    void start() {
        world.servers.add(redis);
        holder = new SimulatedInstance(world, 1, new SeededRandom(1));
        waiter = new SimulatedInstance(world, 2, new SeededRandom(2));
    }

    @ParameterizedTest
    @CsvSource({"1, 2000", "2, 4000"})
    void busyComesAfterAllDelays(int retries, long delaysMillis) {
        Call nested = waitThroughAnOutage(retries, 9 * SECOND);

        assertThat(nested.error).isInstanceOf(LockNotAcquiredException.class);
        assertThat((nested.ended - nested.began) / MILLI).isBetween(delaysMillis, delaysMillis + 10);
    }

    @ParameterizedTest
    @CsvSource({"300, 450", "1000, 1000"})
    void releaseDuringOrAfterTheOutageIsNoticedAtOnce(long holdMillis, long grantMillis) {
        Call nested = waitThroughAnOutage(1, holdMillis * MILLI);

        assertThat(nested.granted / MILLI).isBetween(grantMillis, grantMillis + 10);
    }

    /** The outage lasts from 100 to 450 ms, and an attempt that a change of the key has caused times out in it. */
    private Call waitThroughAnOutage(int retries, long holdNanos) {
        holder.machine.scheduleAfter(0, ThreadRole.APPLICATION, () -> holder.locks
                .withLock(KEY, OPTIONS, lock -> holder.machine.sleep(holdNanos, ThreadRole.NETWORK)).subscribe());
        Call nested = new Call(waiter, Call.Form.WITH_LOCK, List.of(KEY),
                OPTIONS.retry(retries, Duration.ofSeconds(2)), null);
        waiter.machine.scheduleAfter(10 * MILLI, ThreadRole.APPLICATION,
                () -> waiter.locks.withLock("outer", OPTIONS, outer -> record(nested)).subscribe());
        world.loop.runFor(100 * MILLI);
        waiter.links.get(0).applyFault(Fault.LATE_COMMANDS, 350 * MILLI);
        redis.invalidate(KEY, null);
        world.loop.runFor(10 * SECOND);
        return nested;
    }

    private Mono<?> record(Call call) {
        call.began = world.loop.now();
        return waiter.locks.withLock(KEY, call.options, lock -> {
            call.granted = world.loop.now();
            return Mono.empty();
        }).doOnError(error -> call.error = error).doOnTerminate(() -> call.ended = world.loop.now()).onErrorComplete();
    }
}
