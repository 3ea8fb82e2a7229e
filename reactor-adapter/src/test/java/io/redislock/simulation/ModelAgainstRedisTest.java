package io.redislock.simulation;

import static io.redislock.reactor.support.FencingRequests.forNewToken;
import static io.redislock.simulation.SimulationLoop.MILLI;
import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.OwnerTokens;
import io.redislock.internal.protocol.SharedKeyBatch;
import io.redislock.internal.protocol.SharedKeyBatch.ReleaseOrExtension;
import io.redislock.internal.protocol.SharedKeyBatch.ReleaseOrExtensionKind;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.internal.protocol.TakeReply;
import io.redislock.reactor.internal.lettuce.LettuceLockStore;
import io.redislock.reactor.internal.lettuce.connection.TestConnections;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.Fencing;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.ProcessQueueStore;
import io.redislock.test.internal.InMemoryRedisServer;
import io.redislock.test.internal.TrackedSession;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

/**
 * Sends the same random commands to the model and to Redis, and compares every reply and every invalidation. Time
 * passes by shortening the key's expiry, and is counted in hours, so that the real time of the test does not show.
 */
@Tag("slow")
class ModelAgainstRedisTest {

    private static final int SEEDS = 40;
    private static final int STEPS = 60;
    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final Duration RETENTION = Duration.ofDays(1_000);

    private final RedisClient lettuce = RedisClient.create(RedisServer.shared().uri());
    private final RedisCommands<String, String> redis = lettuce.connect().sync();
    private final boolean deletesConditionally =
            redis.commandInfo("DELEX", "DELIFEQ").toString().matches("(?s).*del(ex|ifeq).*");
    private final OwnerTokens tokens = new OwnerTokens(new SecureRandom());
    private long now;
    private final InMemoryRedisServer server = new InMemoryRedisServer(() -> now);
    private final TrackedSession stranger = server.connect(null);
    private final List<Client> clients = List.of(new Client(), new Client());
    private final Set<Object> replies = new LinkedHashSet<>();
    private final Set<Object> batchReplies = new LinkedHashSet<>();
    private volatile String key = "";
    private String lastStep;
    private long realToken = 1;
    private long modelToken = 1;

    @AfterEach
    void disconnect() {
        clients.forEach(client -> client.real.close().block());
        lettuce.shutdown();
    }

    @Test
    void repliesAndInvalidationsAreEqual() {
        Await.until("tracking is on", () -> clients.stream().allMatch(client -> client.real.isWatched(key)));
        for (int seed = 0; seed < SEEDS; seed++) {
            SeededRandom random = new SeededRandom(seed);
            key = "model:" + seed + ":" + UUID.randomUUID();
            List<OwnerToken> owners = new ArrayList<>(Stream.generate(tokens::next).limit(3).toList());
            for (int step = 1; step <= STEPS; step++) {
                now += MILLI; // for fencing tokens
                SharingMode sharing = switch (random.oneIn(4) ? random.nextInt(3) : seed % 3) {
                    case 0 -> SharingMode.NONE;
                    case 1 -> SharingMode.READERS;
                    default -> new SharingMode(SharingMode.Kind.PERMITS, random.nextInt(1, 4));
                };
                Collections.shuffle(owners, random);
                // No two steps make the same deadline, whose order would depend on real time.
                Duration expiry = Duration.ofHours(100L * random.nextInt(3) + step);
                step(random, random.oneOf(clients), LockKey.of("", key).with(sharing), owners, expiry);
                clients.forEach(Client::compareInvalidations);
            }
            redis.del(key, LockKey.of("", key).companion());
        }
        assertThat(replies).contains((Object[]) OwnedReply.values()).contains((Object[]) TakeReply.values())
                .contains((Object[]) AcquireReply.Detail.values());
        assertThat(batchReplies).contains((Object[]) OwnedReply.values())
                .contains(AcquireReply.Detail.NONE, AcquireReply.Detail.ROOM_LEFT, AcquireReply.Detail.OTHER_KIND);
    }

    @Test
    void replacingAnAbsentQueueKeyLeavesItUntracked() {
        Client client = clients.get(0);
        key = "model:" + UUID.randomUUID();
        Await.until("tracking is on", () -> client.real.isWatched(key));

        client.real.queue(key).compareAndSet(key, "node", null).block();

        assertThat(redis.exists(key)).isZero();
        String tracked = key + ":tracked";
        client.real.query(LockKey.of("", tracked), Await.PATIENCE).block();
        redis.set(key, "changed");
        redis.set(tracked, "changed later");
        Await.until("the later change is reported", () -> client.toldByRedis.contains(tracked));
        assertThat(client.toldByRedis).doesNotContain(key);
        redis.del(key, tracked);
    }

    private void step(SeededRandom random, Client client, LockKey lock, List<OwnerToken> owners, Duration expiry) {
        LockStore real = client.real;
        TrackedSession model = client.model;
        String owner = lock.sharing().equals(SharingMode.READERS) && random.oneIn(3)
                ? SharingMode.WAITING_WRITER_OWNER : owners.get(0).value();
        int command = random.nextInt(lock.sharing().isShared() ? 19 : 14);
        lastStep = "command " + command + " for " + lock.sharing() + " and " + expiry + " on " + redis.get(key);
        switch (command) {
            case 0, 1, 2, 3 -> acquire(random, client, lock, owners, expiry);
            case 4 -> compare(real.take(lock, owner, expiry, TIMEOUT), model.take(lock, owner, expiry));
            case 5, 6 -> release(client, lock, owner);
            case 7 -> compare(real.extend(lock, owner, expiry, TIMEOUT), model.extend(lock, owner, expiry));
            case 8 -> compare(real.prolong(lock, owner, expiry, null, TIMEOUT),
                    model.prolong(lock, owner, expiry, null));
            case 9 -> compare(real.prolong(lock, owner, expiry, new Fencing(realToken, RETENTION), TIMEOUT),
                    model.prolong(lock, owner, expiry, new Fencing(modelToken, RETENTION)));
            case 10 -> compare(real.query(lock, TIMEOUT), model.get(key));
            case 11, 12 -> pass(Duration.ofHours(100));
            case 13 -> interfere(random, client, lock);
            default -> batch(random, client, lock, owners, expiry);
        }
    }

    /** An owner may occur in several changes, and in the acquisition too. */
    private void batch(SeededRandom random, Client client, LockKey lock, List<OwnerToken> owners, Duration expiry) {
        List<ReleaseOrExtension> changes = Stream.generate(() -> random.oneOf(List.of(ReleaseOrExtensionKind.values())))
                .limit(random.nextInt(1, 5))
                .map(operation -> new ReleaseOrExtension(operation, random.oneOf(owners).value(),
                        operation == ReleaseOrExtensionKind.RELEASE ? Duration.ZERO
                                : expiry.plusHours(100L * random.nextInt(2))))
                .toList();
        SharedKeyBatch batch = new SharedKeyBatch(changes, owners.subList(0, random.nextInt(4)), expiry);
        lastStep += " " + batch;
        for (int copies = random.nextInt(1, 3); copies > 0; copies--) {
            SharedKeyBatch.Reply real = client.real.batches().runBatch(lock, batch, TIMEOUT).block().reply();
            assertThat(comparable(client.model.run(lock, batch))).as("%s %s", key, lastStep)
                    .isEqualTo(comparable(real));
            batchReplies.addAll(real.changeReplies());
            Optional.ofNullable(real.acquireReply()).ifPresent(acquired -> batchReplies.add(acquired.detail()));
        }
    }

    private static List<?> comparable(SharedKeyBatch.Reply reply) {
        return List.of(reply.changeReplies(),
                Optional.ofNullable(reply.acquireReply()).map(acquired -> comparable(acquired, 1)));
    }

    /** The model follows the script. DELEX and DELIFEQ do not say why they kept a key, and do not track it. */
    private void release(Client client, LockKey lock, String owner) {
        Mono<Answer<OwnedReply>> real = client.real.release(lock, owner, TIMEOUT);
        OwnedReply model = client.model.release(lock, owner);
        if (!deletesConditionally || lock.sharing().isShared() || model == OwnedReply.DONE) {
            compare(real, model);
        } else {
            assertThat(real.block().reply()).as("%s %s", key, lastStep).isIn(model, OwnedReply.ABSENT);
            compare(client.real.query(lock, TIMEOUT), client.model.get(key));
        }
    }

    private void acquire(SeededRandom random, Client client, LockKey lock, List<OwnerToken> owners, Duration expiry) {
        Fencing fencing = random.oneIn(3) ? forNewToken(RETENTION) : null;
        boolean several = fencing == null && lock.sharing().isShared();
        if (fencing == null && !several) {
            owners.set(0, tokens.next()); // whether a late copy lengthens this lease depends on the version of Redis
        }
        List<OwnerToken> asking = owners.subList(0, several ? random.nextInt(1, 4) : 1);
        for (int copies = random.nextInt(1, 3); copies > 0; copies--) {
            AcquireReply real = (several ? client.real.acquireEach(lock, asking, expiry, TIMEOUT)
                    : client.real.acquire(lock, asking.get(0), expiry, fencing, TIMEOUT)).block().reply();
            AcquireReply model = client.model.acquire(lock, asking, expiry, fencing);
            assertThat(comparable(model, modelToken)).as("%s %s", key, lastStep).isEqualTo(comparable(real, realToken));
            realToken = Math.max(realToken, real.fencingToken());
            modelToken = Math.max(modelToken, model.fencingToken());
            replies.add(real.detail());
        }
    }

    private static List<?> comparable(AcquireReply reply, long lastToken) {
        return List.of(reply.leases(), reply.detail(), Long.compare(reply.fencingToken(), lastToken),
                Optional.ofNullable(reply.holderRemaining()).map(left -> left.plusMinutes(30).toHours()));
    }

    private void pass(Duration time) {
        long left = redis.pttl(key);
        now += time.toNanos();
        if (left >= 0) {
            redis.pexpire(key, left - time.toMillis());
            server.invalidate(key, null);
            server.expireKeys();
        }
    }

    private void interfere(SeededRandom random, Client client, LockKey lock) {
        if (random.oneIn(6)) {
            redis.set(key, "foreign");
            stranger.getAndSet(key, "foreign", null);
            return;
        }
        String lost = random.oneIn(3) ? lock.companion() : key;
        if (lost.equals(key) && random.oneIn(2)) {
            compare(client.real.queue(key).getAndSet(key, "node"),
                    client.model.getAndSet(key, "node", ProcessQueueStore.KEY_LIFETIME));
        }
        redis.del(lost);
        stranger.delete(lost);
    }

    private <T> void compare(Mono<Answer<T>> command, Object model) {
        Object real = command.block().reply();
        // Of a shared key's value, the model has only the header.
        assertThat(model).as("%s %s", key, lastStep)
                .isEqualTo(real instanceof Optional<?> value ? value.map(all -> all.toString().split(" ")[0]) : real);
        replies.add(real);
    }

    private final class Client implements KeyWatcher {

        private final Queue<String> toldByRedis = new ConcurrentLinkedQueue<>();
        private final List<String> toldByModel = new ArrayList<>();
        private final LockStore real = new LettuceLockStore(TestConnections.toPrimary(lettuce.connect(), Mono.never()));
        private final TrackedSession model = server.connect(toldByModel::add);

        Client() {
            real.watch(this);
        }

        void compareInvalidations() {
            real.query(LockKey.of("", "model:barrier"), TIMEOUT).block(); // earlier pushes arrive first
            assertThat(toldByModel.contains(key)).as("%s is told of %s %s", clients.indexOf(this), key, lastStep)
                    .isEqualTo(toldByRedis.contains(key));
            toldByModel.clear();
            toldByRedis.clear();
        }

        @Override
        public void changed(String changed) {
            toldByRedis.add(changed);
        }

        @Override
        public void mayHaveChanged(Predicate<String> keys) {
        }

        @Override
        public void unwatched(Predicate<String> keys) {
        }
    }
}
