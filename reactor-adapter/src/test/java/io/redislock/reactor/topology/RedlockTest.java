package io.redislock.reactor.topology;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisConnectionException;
import io.lettuce.core.RedisURI;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LongWait;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.Rounds;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

/** Locks on a majority of three servers. */
class RedlockTest {

    private static final LockOptions PATIENT = LocksFixture.PATIENT;

    private final RedlockServers servers = new RedlockServers(3);
    private final String key = "key";

    @AfterEach
    void close() {
        servers.close();
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void lockOutlivesTheDeathOfAnyServer() {
        ReactiveRedisLocks locks = servers.locks(builder -> builder.defaults(PATIENT.commandTimeout(Duration.ofSeconds(4))));
        RedisLock lock = locks.acquire(key).block(Await.PATIENCE);

        for (EmbeddedRedis server : servers.all) {
            server.kill();
            Await.until("it is extended without " + server, () -> lock.extend(PATIENT.expiry())
                    .onErrorReturn(LockUnavailableException.class, false).block(Await.PATIENCE));
            assertThat(lock.state()).isEqualTo(LockState.HELD);
            server.restart();
            Await.until("all have it again", () -> lock.extend(PATIENT.expiry())
                    .onErrorReturn(LockUnavailableException.class, false).block(Await.PATIENCE) && servers.keys() == 3);
        }
        assertThat(lock.release().block(Await.PATIENCE)).isTrue();
        Await.until("it is released on all", () -> servers.keys() == 0);
    }

    @Test
    void readersShareAMajorityAndPermitsAreRefused() {
        ReactiveRedisLocks locks = servers.locks(builder -> builder.defaults(PATIENT.readLock()));
        ReactiveRedisLocks others = servers.locks(builder -> builder.defaults(PATIENT.waitAtMost(Await.PATIENCE)));
        List<RedisLock> readers = Flux.range(0, 3).flatMap(i -> locks.acquire(key)).collectList().block(Await.PATIENCE);
        assertThat(others.acquire(key, PATIENT.noWait()).block(Await.PATIENCE)).isNull();
        CompletableFuture<RedisLock> writer = others.acquire(key).toFuture();

        assertThat(readers).hasSize(3).allMatch(reader -> reader.release().block(Await.PATIENCE));

        assertThat(writer).succeedsWithin(Await.PATIENCE).isNotNull();
        assertThatIllegalArgumentException().isThrownBy(() -> locks.acquire(key, PATIENT.permits(2)))
                .withMessageContaining("different majorities");
    }

    @Test
    @Tag("slow")
    void lockIsUnavailableAndNotBusyWithoutAMajority() {
        ReactiveRedisLocks locks = servers.locks(builder ->
                builder.defaults(LockOptions.defaults().waitAtMost(Duration.ZERO)));
        ReactiveRedisLocks others = servers.locks(builder -> builder.defaults(PATIENT));
        others.acquire(key).block(Await.PATIENCE);
        servers.all.get(0).kill();
        servers.all.get(1).pause();

        assertThat(catchThrowableOfType(LockUnavailableException.class,
                () -> locks.acquire(key).block(Await.PATIENCE))).hasMessageContaining("2 of 3");
        servers.all.get(1).resume();
        Await.until("two are enough", () -> locks.acquire(key).hasElement().map(had -> !had)
                .onErrorReturn(LockUnavailableException.class, false).block(Await.PATIENCE));
    }

    @Test
    void waiterIsWokenByARelease() {
        RedisLock held = servers.locks(builder -> builder.defaults(PATIENT)).acquire(key).block(Await.PATIENCE);
        ReactiveRedisLocks locks = servers.locks(builder -> builder.defaults(PATIENT));
        LongWait waiting = LongWait.parked(locks, key);

        held.release().block(Await.PATIENCE);

        waiting.endWithALock();
    }

    /** Several processes split the votes, callers cancel, servers forget the scripts, and one stands still. */
    @Test
    @Tag("slow")
    void nothingIsLeftOnAnyServer() {
        List<ReactiveRedisLocks> processes = Stream.generate(() -> servers.locks(builder -> builder.defaults(PATIENT)))
                .limit(3).toList();
        EmbeddedRedis third = servers.all.get(2);

        hurry(processes, Rounds.of(10_000));
        servers.forgetScripts();
        third.pause();
        hurry(processes, 100);
        third.resume();
        hurry(processes, 100);

        Await.until("all keys are gone long before they expire", () -> servers.keys() == 0);
    }

    private void hurry(List<ReactiveRedisLocks> processes, int rounds) {
        Flux.range(0, rounds)
                .flatMap(round -> processes.get(round % processes.size())
                        .withLock(key + round % 5, lock -> Mono.empty())
                        .takeUntilOther(Mono.delay(Duration.ofMillis(ThreadLocalRandom.current().nextInt(5))))
                        .onErrorComplete(LockNotAcquiredException.class), 20)
                .blockLast(Await.PATIENCE.multipliedBy(4));
    }

    @Test
    void lowLevelOperationsAskTheMajority() {
        ReactiveRedisLocks locks = servers.locks(builder -> builder.defaults(PATIENT));
        servers.all.get(0).kill();
        Duration life = PATIENT.expiry();

        assertThat(locks.take(key, "ours", life).block(Await.PATIENCE)).isTrue();
        assertThat(locks.take(key, "others", life).block(Await.PATIENCE)).isFalse();
        assertThat(locks.query(key).block(Await.PATIENCE)).isEqualTo("ours");
        assertThat(locks.extend(key, "ours", life).block(Await.PATIENCE)).isTrue();
        assertThat(locks.release(key, "others").block(Await.PATIENCE)).isFalse();
        assertThat(locks.release(key, "ours").block(Await.PATIENCE)).isTrue();
        assertThat(locks.query(key).block(Await.PATIENCE)).isNull();
    }

    @Test
    @Tag("slow")
    void majorityIsNeededToBeginAndTheOthersJoinLater() {
        List<RedisClient> clients = servers.clients();
        servers.all.get(0).kill();
        servers.all.get(1).kill();
        assertThatThrownBy(() -> ReactiveRedisLocks.redlock(clients))
                .isInstanceOf(RedisConnectionException.class).hasMessageContaining("2 of 3");

        servers.all.get(0).restart();
        ReactiveRedisLocks locks = servers.locks(builder -> builder.defaults(PATIENT));
        servers.all.get(1).restart();

        Await.until("all three have the lock", () -> {
            RedisLock lock = locks.acquire(key).block(Await.PATIENCE);
            boolean all = servers.keys() == 3;
            lock.release().block(Await.PATIENCE);
            return all;
        });
    }

    @Test
    void whatNeedsOneServerIsRefused() {
        ReactiveRedisLocks locks = servers.locks(builder -> builder);
        assertThatIllegalArgumentException().isThrownBy(() -> locks.acquire(key, PATIENT.fenced()))
                .withMessageContaining("independent servers");

        List<RedisClient> clients = servers.clients();
        assertThatIllegalArgumentException().isThrownBy(() -> ReactiveRedisLocks.builder(clients)
                .uri(RedisURI.create(servers.all.get(0).uri())).build()).withMessageContaining("uri");
        clients.get(1).setOptions(ClientOptions.builder().autoReconnect(false).build());
        assertThatIllegalArgumentException().isThrownBy(() -> ReactiveRedisLocks.redlock(clients))
                .withMessageContaining("auto-reconnect");
    }
}
