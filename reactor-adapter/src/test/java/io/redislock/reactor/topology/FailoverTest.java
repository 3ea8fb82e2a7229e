package io.redislock.reactor.topology;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.SocketAddressResolver;
import io.redislock.LockState;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LongWait;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisNode;
import io.redislock.testsupport.ReplicatedRedis;
import io.redislock.testsupport.Sentinels;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

/** Another server accepts writes from now on: locks are there again, and those whose keys survived are still held. */
@Tag("slow")
class FailoverTest {

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onTheSharedServer();

    private final String key = FIXTURE.freshKey();
    private final String another = FIXTURE.freshKey();
    private final Map<RedisNode, RedisCommands<String, String>> raw = new HashMap<>();

    static Stream<Arguments> endsOfAPrimary() {
        return Stream.of(end("frozen", RedisNode::pause), end("killed", RedisNode::kill),
                end("cut off without a sign", RedisNode::cutOff));
    }

    private static Arguments end(String name, Consumer<RedisNode> fault) {
        return Arguments.argumentSet(name, fault);
    }

    @ParameterizedTest
    @MethodSource("endsOfAPrimary")
    void sentinelsPromoteAReplica(Consumer<RedisNode> fault) {
        try (ReplicatedRedis redis = ReplicatedRedis.start(2); Sentinels sentinels = Sentinels.watch(redis)) {
            ReactiveRedisLocks locks = locksOf(clientOf(RedisURI.create(sentinels.uri())));

            survives(redis, locks, () -> {
                RedisNode old = redis.primary();
                fault.accept(old);
                return sentinels.primaryOtherThan(old);
            });
        }
    }

    @Test
    void sentinelsPromoteAReplicaByHand() {
        try (ReplicatedRedis redis = ReplicatedRedis.start(1); Sentinels sentinels = Sentinels.watch(redis)) {
            ReactiveRedisLocks locks = locksOf(clientOf(RedisURI.create(sentinels.uri())));

            survives(redis, locks, () -> {
                sentinels.failover();
                return redis.primary();
            });
        }
    }

    @Test
    void primaryMovesAmongKnownAddresses() {
        try (ReplicatedRedis redis = ReplicatedRedis.start(2)) {
            RedisURI[] uris = redis.nodes().stream().map(RedisNode::uri).map(RedisURI::create).toArray(RedisURI[]::new);
            ReactiveRedisLocks locks = FIXTURE.locks(clientOf(null), builder -> builder.uris(uris));

            survives(redis, locks, redis::failover);
        }
    }

    @Test
    void nameLeadsToAnotherAddress() {
        try (ReplicatedRedis redis = ReplicatedRedis.start(1)) {
            SocketAddress[] address = {addressOf(redis.primary())};
            ClientResources resources = ClientResources.builder().socketAddressResolver(new SocketAddressResolver() {

                @Override
                public SocketAddress resolve(RedisURI uri) {
                    return address[0];
                }
            }).build();
            RedisClient client = RedisClient.create(resources, RedisURI.create("redis://redis.example"));
            try {
                survives(redis, locksOf(client), () -> {
                    RedisNode promoted = redis.failover(); // the old one lives on as a replica
                    address[0] = addressOf(promoted);
                    return promoted;
                });
            } finally {
                client.shutdown();
                resources.shutdown();
            }
        }
    }

    @Test
    void callersWaitForAServerThatIsAReplicaForAWhile() {
        try (ReplicatedRedis redis = ReplicatedRedis.start(1)) {
            RedisNode node = redis.primary();
            ReactiveRedisLocks locks = locksOf(clientOf(RedisURI.create(node.uri())));
            node.replicaOf(redis.nodes().get(1));

            CompletableFuture<RedisLock> patient = locks.acquire(key).toFuture();
            assertThatThrownBy(() -> locks.acquire(another, LocksFixture.IMPATIENT).block(Await.PATIENCE))
                    .isInstanceOf(LockUnavailableException.class).hasMessageContaining("replica");
            assertThat(patient).isNotDone();
            node.promote();

            Await.until("the patient caller has its lock", patient::isDone);
            assertThat(patient.join().isAcquired()).isTrue();
            locks.close().block(Await.PATIENCE);
        }
    }

    /** A held lock is still held and a new one can be had; a caller that waits is woken by the new primary. */
    private void survives(ReplicatedRedis redis, ReactiveRedisLocks locks, Supplier<RedisNode> failover) {
        RedisLock held = locks.acquire(key).block(Await.PATIENCE);
        redis.nodes().forEach(node -> Await.until("the lock is replicated", () -> valueAt(node, key) != null));

        RedisNode promoted = failover.get();
        Await.until("a lock can be had", () -> locks.withLock(another, lock -> Mono.just(true))
                .onErrorReturn(LockUnavailableException.class, false).block(Await.PATIENCE));

        assertThat(held.state()).isIn(LockState.HELD, LockState.SUSPECT);
        assertThat(held.extend(LocksFixture.PATIENT.expiry()).block(Await.PATIENCE)).isTrue();
        assertThat(held.state()).isEqualTo(LockState.HELD);
        assertThat(valueAt(promoted, key)).isEqualTo(held.value());

        rawAt(promoted).set(another, "foreign");
        LongWait waiting = LongWait.parked(locks, another);
        rawAt(promoted).del(another);
        waiting.endWithALock();
        assertThat(held.release().block(Await.PATIENCE)).isTrue();
        // A late copy of an acquisition may have come after its release, which is therefore sent once more.
        Await.within(Await.PATIENCE, () -> rawAt(promoted).dbsize() == 0);
        assertThat(rawAt(promoted).scan().getKeys()).as("keys left").isEmpty();
        locks.close().block(Await.PATIENCE); // quick while there is a server
    }

    private String valueAt(RedisNode node, String key) {
        return rawAt(node).get(key);
    }

    private RedisCommands<String, String> rawAt(RedisNode node) {
        return raw.computeIfAbsent(node, absent -> clientOf(RedisURI.create(node.uri())).connect().sync());
    }

    private static SocketAddress addressOf(RedisNode node) {
        return new InetSocketAddress(node.host(), node.port());
    }

    private static ReactiveRedisLocks locksOf(RedisClient client) {
        return FIXTURE.locks(client, builder -> builder);
    }

    private static RedisClient clientOf(RedisURI uri) {
        return FIXTURE.client(uri, ClientOptions.create());
    }
}
