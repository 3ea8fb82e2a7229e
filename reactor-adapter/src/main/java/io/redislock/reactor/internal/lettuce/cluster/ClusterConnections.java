package io.redislock.reactor.internal.lettuce.cluster;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.cluster.SlotHash;
import io.lettuce.core.codec.StringCodec;
import io.redislock.reactor.internal.lettuce.command.Redirection;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.Primary;
import io.redislock.reactor.internal.lettuce.connection.PrimaryConnection;
import io.redislock.reactor.internal.lettuce.connection.StoreCall;
import io.redislock.reactor.internal.store.KeyWatcher;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReferenceArray;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;
import reactor.util.retry.Retry;

/**
 * A connection to each master of a Cluster that has locks. The masters themselves say where a slot is:
 * <pre>
 *   MOVED                        the slot is at that master now; perhaps all of them are: one more is asked for
 *   ASK                          this command only, while the slot is being moved
 *   TRYAGAIN, CLUSTERDOWN        the same command after a pause, until its time is up
 *   a master does not answer     another node says who has one of its slots now: that master gets all of them
 * </pre>
 */
public final class ClusterConnections extends Connections {

    /** Opens connections, which a cancel closes. */
    public interface Masters {

        /**
         * Finds the master that has a slot, and fails when there is none.
         *
         * @param addresses where to ask, beside those that the client knows
         */
        Mono<Primary> of(int slot, List<String> addresses);

        /** Connects to this address, whichever slots are there. */
        Mono<StatefulRedisConnection<String, String>> at(String address);

        /** A key of this slot that is never set. */
        String unusedKey(int slot);

        /** Releases what was needed for this. */
        Mono<Void> close();
    }

    private static final int NONE = -1;
    private static final Duration PAUSE = Duration.ofMillis(50);
    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    private final Masters masters;
    private final ClientOptions options;
    private final Map<String, PrimaryConnection> connections = new ConcurrentHashMap<>();
    private final AtomicReferenceArray<PrimaryConnection> slots = new AtomicReferenceArray<>(SlotHash.SLOT_COUNT);
    private volatile @Nullable KeyWatcher watcher;
    private volatile boolean closed;

    /** @param addresses of the masters of all slots, as far as they are known */
    public ClusterConnections(IntFunction<String> addresses, Masters masters, ClientOptions options) {
        this.masters = masters;
        this.options = options;
        for (int slot = 0; slot < SlotHash.SLOT_COUNT; slot++) {
            slots.set(slot, at(addresses.apply(slot)));
        }
    }

    /** Connects to all masters. Completes when each is connected or a try has failed, after five seconds at most. */
    public Mono<Void> connect() {
        return Mono.when(connections.values().stream()
                .map(master -> connect(masters.unusedKey(anySlotOf(master))))
                .toList());
    }

    /** Connects to the master of a key: another than the client knows may be that by now. */
    private Mono<Void> connect(String key) {
        return new StoreCall<>(this, StoreRequest.ping(key), reply -> reply, Duration.ofMillis(500))
                .retryWhen(Retry.max(9).filter(failure -> to(key).unreachable() == null))
                .onErrorComplete()
                .then();
    }

    @Override
    public PrimaryConnection to(String key) {
        return slots.get(slotOf(key));
    }

    /** The slot of a key, whatever the default charset of the machine is. */
    public static int slotOf(String key) {
        return SlotHash.getSlot(StringCodec.UTF8.encodeKey(key));
    }

    private Predicate<String> keysOf(PrimaryConnection connection) {
        return key -> to(key) == connection;
    }

    /** Connected when the first command is sent. */
    private PrimaryConnection at(String address) {
        PrimaryConnection known = connections.get(address);
        if (known != null) {
            return known;
        }
        PrimaryConnection made = new PrimaryConnection(another(address), options);
        PrimaryConnection other = connections.putIfAbsent(address, made);
        if (other != null) {
            return other;
        }
        if (closed) { // a reply that was read before has led here
            made.close().subscribe();
        }
        KeyWatcher told = watcher;
        if (told != null) {
            made.track(told, keysOf(made));
        }
        return made;
    }

    @Override
    public void watch(KeyWatcher to) {
        watcher = to;
        connections.values().forEach(connection -> connection.track(to, keysOf(connection)));
    }

    // ---- where a slot is ------------------------------------------------------------------------------------------

    @Override
    public @Nullable Consumer<StoreCommand<?>> redirection(String key, StoreCommand<?> refused, String error) {
        PrimaryConnection from = PrimaryConnection.of(refused);
        return switch (error.split(" ")[0]) {
            case "MOVED" -> {
                int slot = slotOf(key);
                PrimaryConnection next = at(Redirection.address(error, addressOf(from)));
                if (slots.compareAndSet(slot, from, next)) {
                    moved(slot, from, next);
                }
                yield again -> {
                    again.followMove();
                    if (refused.followsMove()) {
                        later(() -> next.send(again)); // the nodes do not agree yet
                    } else {
                        next.send(again);
                    }
                };
            }
            case "ASK" -> again -> {
                again.askFirst();
                at(Redirection.address(error, addressOf(from))).send(again);
            };
            case "TRYAGAIN", "CLUSTERDOWN" -> again -> later(() -> to(key).send(again));
            default -> null;
        };
    }

    private static void later(Runnable sending) {
        Schedulers.parallel().schedule(sending, PAUSE.toMillis(), TimeUnit.MILLISECONDS);
    }

    private String addressOf(PrimaryConnection connection) {
        return connections.entrySet().stream()
                .filter(known -> known.getValue() == connection)
                .map(Map.Entry::getKey)
                .findFirst().orElseThrow();
    }

    /**
     * A server has lost a slot. If it has lost another one too, it is a replica now, and all its slots are moved at
     * once: else each would cost an error.
     */
    private void moved(int slot, PrimaryConnection from, PrimaryConnection next) {
        int other = anySlotOf(from);
        Mono<?> question = other == NONE ? Mono.empty()
                : new StoreCall<>(from, StoreRequest.get(masters.unusedKey(other)), value -> value, TIMEOUT);
        question.subscribe(value -> { }, failure -> {
            if (Redirection.isMoved(failure.getCause())) {
                moveAll(from, next);
            } else {
                mayHaveChanged(key -> slotOf(key) == slot);
            }
        }, () -> mayHaveChanged(key -> slotOf(key) == slot));
    }

    /** The last one, because operators move the first ones first. */
    private int anySlotOf(PrimaryConnection connection) {
        for (int slot = SlotHash.SLOT_COUNT - 1; slot >= 0; slot--) {
            if (slots.get(slot) == connection) {
                return slot;
            }
        }
        return NONE;
    }

    private void moveAll(PrimaryConnection from, PrimaryConnection next) {
        for (int slot = 0; slot < SlotHash.SLOT_COUNT; slot++) {
            slots.compareAndSet(slot, from, next);
        }
        mayHaveChanged(keysOf(next));
    }

    /** Changes were reported by the server that had these keys before. */
    private void mayHaveChanged(Predicate<String> keys) {
        KeyWatcher told = watcher;
        if (told != null) {
            told.mayHaveChanged(keys);
        }
    }

    /**
     * A further connection for a master that does not answer, if it still is one, or gets its first slot now. Else the
     * master that has taken its place gets all that it had.
     */
    private Mono<StatefulRedisConnection<String, String>> another(String address) {
        return Mono.defer(() -> {
            PrimaryConnection lost = Objects.requireNonNull(connections.get(address));
            int slot = anySlotOf(lost);
            if (slot == NONE && lost.isAskedFirst()) {
                return masters.at(address);
            }
            if (slot == NONE) {
                // A question to this server alone is sent again without a connection, and leads back here.
                Duration pause = lost.outbox().connection() == null ? PAUSE : Duration.ZERO;
                return Mono.delay(pause).doOnNext(tick -> lost.disconnect()).then(Mono.empty());
            }
            return masters.of(slot, sources(address)).handle((found, sink) -> {
                if (found.address().equals(address)) {
                    sink.next(found.connection());
                    return;
                }
                PrimaryConnection next = at(found.address());
                next.replace(found.connection());
                moveAll(lost, next);
                lost.disconnect();
            });
        });
    }

    /** The lost master, and one that is connected: it knows what has become of the other. */
    private List<String> sources(String lost) {
        List<String> connected = connections.entrySet().stream()
                .filter(known -> !known.getKey().equals(lost) && known.getValue().isConnected())
                .map(Map.Entry::getKey)
                .toList();
        return connected.isEmpty() ? List.of(lost)
                : List.of(lost, connected.get(ThreadLocalRandom.current().nextInt(connected.size())));
    }

    @Override
    public Mono<Void> close() {
        return Flux.defer(() -> {
            closed = true;
            return Flux.fromIterable(connections.values());
        }).flatMap(PrimaryConnection::close).then(masters.close());
    }
}
