package io.redislock.reactor.internal.lettuce.cluster;

import io.lettuce.core.RedisConnectionException;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.cluster.SlotHash;
import io.lettuce.core.codec.StringCodec;
import io.redislock.reactor.internal.lettuce.command.Redirection;
import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import io.redislock.reactor.internal.lettuce.command.SameSlotNames;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.OverlappingAttempts;
import io.redislock.reactor.internal.lettuce.connection.PrimaryConnection;
import io.redislock.reactor.internal.lettuce.connection.RedisEndpointConnector;
import io.redislock.reactor.internal.lettuce.pubsub.PubSubFallbackWaiterNotifier;
import io.redislock.reactor.internal.lettuce.socket.ConnectFailures;
import io.redislock.reactor.internal.operator.MultiServerReplyCollector;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.ProcessQueueStore;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.BitSet;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Timed;

/**
 * A connection to each master of a Cluster that has locks. The masters themselves say where a slot is:
 * <pre>
 *   MOVED                        that slot is at that master now; the topology is refreshed for the others
 *   ASK                          this command only, while the slot is being moved
 *   either, to the same address  it may lead to another node by now, see {@link RepointedAddressReconnector}
 *   TRYAGAIN                     the same command after a pause, until its time is up
 *   CLUSTERDOWN                  likewise, and the topology is refreshed
 *   a master does not answer     the topology is refreshed with each attempt to reconnect
 * </pre>
 * Refreshes run in the background, and no command waits for one.
 */
public final class ClusterConnections implements Connections {

    private static final Duration PAUSE = Duration.ofMillis(50);
    /** How long start-up waits for the other masters once one is connected. They go on connecting after that. */
    private static final Duration START_GRACE = Duration.ofSeconds(1);
    private static final Duration SLOTS_CHECK = Duration.ofSeconds(1);
    /** A failed attempt makes calls fail fast. Before that, a refresh gets this long to find a successor. */
    private static final Duration REFRESH_GRACE = Duration.ofMillis(250);

    private static final AsyncLogger LOG = AsyncLogger.of(ClusterConnections.class);

    private final SlotMap slots;
    private final ClusterTopologyReader nodes;
    private final String unusedKey;
    private final Function<RedisEndpointConnector, Mono<StatefulRedisConnection<String, String>>> connecting;
    private final Map<String, PrimaryConnection> connections = new ConcurrentHashMap<>();
    private final RepointedAddressReconnector addresses;
    private final PromotionDetector promotions;
    private final TopologyRefresher refresh;
    private final CoalescingTask recheck = new CoalescingTask(this::recheckMovedKeys);
    /** When each slot was last answered with ASK. */
    private final Map<Integer, Long> askedNanos = new ConcurrentHashMap<>();
    private final CoalescingTask leaveQueues = new CoalescingTask(
            () -> Optional.ofNullable(this.watcher).ifPresent(told -> told.unwatched(this::isMigrating)));
    private final AtomicBoolean askingRefused = new AtomicBoolean();
    private volatile @Nullable KeyWatcher watcher;
    private volatile Set<String> lastMasters;
    private volatile boolean closed;

    /** @param connecting opens a connection to a master, which a cancel closes */
    ClusterConnections(SlotMap slots, ClusterTopologyReader nodes, String unusedKey,
            Function<RedisEndpointConnector, Mono<StatefulRedisConnection<String, String>>> connecting) {
        this.slots = slots;
        this.lastMasters = slots.masterAddresses();
        this.nodes = nodes;
        this.unusedKey = unusedKey;
        this.connecting = connecting;
        this.addresses = new RepointedAddressReconnector(nodes, connections, connecting);
        this.promotions = new PromotionDetector(slots, address -> at(address).holdBack().begin());
        this.refresh = new TopologyRefresher(slots, nodes, connections, addresses, promotions, recheck::requestRun);
    }

    /** Connects to the masters that the client knows, which may be out of date. Fails if no master can be reached. */
    Mono<Void> connect() {
        Set<String> masters = slots.masterAddresses();
        Queue<Throwable> failures = new ConcurrentLinkedQueue<>();
        return MultiServerReplyCollector.collectWithGracePeriod(
                        masters.stream().map(master -> connect(master).doOnError(failures::add)).toList(), START_GRACE)
                .delayUntil(connected -> connected.isEmpty()
                        ? findAnyMaster(masters).switchIfEmpty(Mono.error(() -> unreachable(failures))) : Mono.empty())
                .doOnNext(connected -> refresh.requestRefresh(connected.size() < masters.size()))
                .then();
    }

    /** Other nodes may know of a successor. A master that refuses writes for now still answers, which is enough. */
    private Mono<String> findAnyMaster(Set<String> failed) {
        Set<String> tried = ConcurrentHashMap.newKeySet();
        tried.addAll(failed);
        return refresh.refreshFromAllNodes().flatMap(answered -> {
            Set<String> masters = slots.masterAddresses();
            // With cache(), the first success does not cancel the other attempts.
            return masters.contains(answered) ? Mono.just(answered) : Flux.fromIterable(masters).filter(tried::add)
                    .flatMap(successor -> connect(successor).onErrorComplete().cache());
        }).next();
    }

    private static RedisConnectionException unreachable(Queue<Throwable> failures) {
        RedisConnectionException all = new RedisConnectionException("No primary of the Cluster can be reached at the "
                + "address that it announces: " + ConnectFailures.describe(failures.element()));
        failures.forEach(all::addSuppressed);
        return all;
    }

    private Mono<String> connect(String address) {
        return connecting.apply(nodes.endpointAt(address)).doOnNext(at(address)::replace).thenReturn(address);
    }

    @Override
    public PrimaryConnection to(String key) {
        return at(slots.masterOf(slotOf(key)));
    }

    @Override
    public Mono<Timed<StatefulRedisConnection<String, String>>> openBeside(PrimaryConnection server) {
        return connectFurther(nodes.endpointAt(addressOf(server)).forWait());
    }

    private Mono<Timed<StatefulRedisConnection<String, String>>> connectFurther(RedisEndpointConnector endpoint) {
        return OverlappingAttempts.connect(connecting.apply(endpoint), connecting.apply(endpoint.forExtraAttempts()));
    }

    @Override
    public String inSlotOf(String key, String name) {
        return SameSlotNames.inSlotOf(name, key);
    }

    /** The slot of a key, whatever the default charset of the machine is. */
    public static int slotOf(String key) {
        return SlotHash.getSlot(StringCodec.UTF8.encodeKey(key));
    }

    /** Connected when the first command is sent. */
    private PrimaryConnection at(String address) {
        PrimaryConnection known = connections.get(address);
        if (known != null) {
            return known;
        }
        PrimaryConnection made = new PrimaryConnection(another(address), nodes.clientOptions());
        PrimaryConnection other = connections.putIfAbsent(address, made);
        if (other != null) {
            return other;
        }
        if (closed) { // a redirect that was read just before the close has led here
            made.close().subscribe();
        }
        KeyWatcher told = watcher;
        if (told != null) {
            track(address, made, told);
        }
        return made;
    }

    @Override
    public void watch(KeyWatcher to) {
        watcher = to;
        connections.forEach((address, connection) -> track(address, connection, to));
    }

    private void track(String address, PrimaryConnection server, KeyWatcher to) {
        Predicate<String> keys = key -> slots.masterOf(slotOf(key)).equals(address);
        // A node without slots has nothing to report, and as a replica it would fail the probe for writes.
        Mono<StatefulRedisConnection<String, String>> subscribing = TimeSource.SYSTEM.delay(SLOTS_CHECK).repeat()
                .startWith(0L).filter(tick -> slots.masterAddresses().contains(address)).next()
                .flatMap(tick -> connectFurther(nodes.endpointAt(address).forPubSub())).map(Timed::get);
        PubSubFallbackWaiterNotifier fallback =
                new PubSubFallbackWaiterNotifier(subscribing, true, unusedKey, to, keys);
        connections.values().forEach(other -> Optional.ofNullable(other.pubSub()).ifPresent(fallback::publishLike));
        server.track(to, keys, fallback);
    }

    // ---- where a slot is ------------------------------------------------------------------------------------------

    @Override
    public @Nullable Consumer<StoreCommand<?>> redirection(String key, PrimaryConnection server,
            StoreCommand<?> refused, String error) {
        String from = addressOf(server);
        Consumer<StoreCommand<?>> afterPause = again -> TimeSource.SYSTEM.schedule(() -> to(key).send(again), PAUSE);
        RedisErrorKind kind = RedisErrorKind.of(error);
        if ((kind == RedisErrorKind.MOVED || kind == RedisErrorKind.ASK)
                && Redirection.address(error, from).equals(from)) {
            addresses.reconnectIfRepointed(from);
        }
        if (kind == RedisErrorKind.ASK && !server.isWatched()) {
            boolean known = isMigrating(key);
            askedNanos.put(slotOf(key), TimeSource.SYSTEM.nanoTime());
            if (!known) {
                leaveQueues.requestRun();
            }
        }
        return switch (kind) {
            case MOVED -> {
                askedNanos.remove(slotOf(key));
                promotions.onMovedRedirect(Redirection.address(error, from));
                slots.applyMovedRedirect(slotOf(key), from, Redirection.address(error, from));
                recheck.requestRun();
                refresh.requestRefreshIncluding(from, false);
                warnIfAskingWasRefused(refused);
                yield again -> {
                    again.followMove();
                    if (refused.followsMove() || refused.asksFirst()) {
                        afterPause.accept(again); // the nodes do not agree yet
                    } else {
                        to(key).send(again);
                    }
                };
            }
            case ASK -> refused.asksFirst() ? afterPause : again -> {
                again.askFirst();
                at(Redirection.address(error, from)).send(again);
            };
            case SLOT_NOT_SERVED -> {
                refresh.requestRefreshIncluding(from, true);
                yield afterPause;
            }
            case TRY_AGAIN -> afterPause;
            default -> null;
        };
    }

    @Override
    public boolean isMigrating(String key) {
        Long asked = askedNanos.isEmpty() ? null : askedNanos.get(slotOf(key));
        return asked != null && TimeSource.SYSTEM.nanoTime() - asked < ProcessQueueStore.KEY_LIFETIME.toNanos();
    }

    private void warnIfAskingWasRefused(StoreCommand<?> command) {
        String refusal = command.askingRefusal();
        if (refusal != null && askingRefused.compareAndSet(false, true)) {
            LOG.warn("A redirect cannot be followed: {}", refusal);
        }
    }

    private String addressOf(PrimaryConnection connection) {
        return connections.entrySet().stream()
                .filter(known -> known.getValue() == connection)
                .map(Map.Entry::getKey)
                .findFirst().orElseThrow();
    }

    /** These keys were tracked by their previous master. One pass over the locks serves all slots of a burst. */
    private void recheckMovedKeys() {
        BitSet moved = slots.takeMovedSlots();
        KeyWatcher told = watcher;
        if (told != null && !moved.isEmpty()) {
            told.mayHaveChanged(key -> moved.get(slotOf(key)));
            told.mayHaveLostWrites(key -> moved.get(slotOf(key)));
        }
        Set<String> present = slots.masterAddresses();
        lastMasters.stream().filter(master -> !present.contains(master))
                .forEach(master -> LOG.info("Leaving the primary at {}: other nodes have its slots", master));
        lastMasters = present;
    }

    /** A further connection to a master, if it still has slots or is importing its first one. */
    private Mono<StatefulRedisConnection<String, String>> another(String address) {
        return Mono.defer(() -> {
            PrimaryConnection lost = at(address);
            if (!slots.masterAddresses().contains(address) && !lost.isAskedFirst()) {
                // Without a pause, a command that is bound to this server would fail, be resent and return at once.
                Duration pause = lost.connection() == null ? PAUSE : Duration.ZERO;
                return TimeSource.SYSTEM.delay(pause).doOnNext(tick -> lost.disconnect()).then(Mono.empty());
            }
            refresh.requestRefresh(true);
            return connecting.apply(nodes.endpointAt(address))
                    .onErrorResume(failure -> TimeSource.SYSTEM.delay(REFRESH_GRACE).then(Mono.error(failure)));
        });
    }

    @Override
    public Mono<Void> close() {
        return Flux.defer(() -> {
            closed = true;
            refresh.stop();
            return Flux.fromIterable(connections.values());
        }).flatMap(PrimaryConnection::close).then(nodes.shutDownNodeClient());
    }
}
