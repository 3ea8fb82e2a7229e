package io.redislock.reactor.internal.inspection;

import io.redislock.LockInfo;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.HolderNote;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.StoredLock;
import io.redislock.reactor.internal.holding.Closing;
import io.redislock.reactor.internal.holding.HolderNotes;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.overload.Admission;
import io.redislock.reactor.internal.overload.SingleCall;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.time.Time;
import io.redislock.reactor.internal.waiting.LockTable;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/** One call of {@code inspect}: reads the leases of a key, and then the notes of those that are held elsewhere. */
public final class Inspection implements MonoDiscardOnCancel.Source<LockInfo> {

    private static final int NOTES_AT_ONCE = 32;

    private final LockStore store;
    private final Time clock;
    private final Closing closing;
    private final HolderNotes ownNotes;
    private final LockTable table;
    private final LockKey key;
    private final Duration timeout;
    private final SingleCall<StoredLock> call;
    private final Map<String, HolderNote> notes = new ConcurrentHashMap<>();

    public Inspection(LockStore store, Time clock, Closing closing, HolderNotes ownNotes, LockTable table, LockKey key,
            LockOptions options) {
        this.store = store;
        this.clock = clock;
        this.closing = closing;
        this.ownNotes = ownNotes;
        this.table = table;
        this.key = key;
        this.timeout = options.commandTimeout();
        this.call = new SingleCall<>(options, left -> store.inspection().leases(key, left));
    }

    @Override
    public Mono<LockInfo> run() {
        if (closing.isClosed()) {
            return Mono.error(Unavailable.closed(key));
        }
        return call.run(table.admission(), key, Admission.Origin.QUERY,
                        (leases, left) -> leases.delayUntil(this::readNotes))
                .map(stored -> new LockInfo(key.name(), stored.kind(), stored.leases().entrySet().stream()
                        .map(lease -> holder(lease.getKey(), lease.getValue()))
                        .sorted(Comparator.comparing(holder -> holder.since().orElse(Instant.MAX)))
                        .toList()))
                .onErrorMap(failure -> Unavailable.unavailable(key, failure));
    }

    /** A holder whose note cannot be read in time stays unknown. */
    private Flux<String> readNotes(StoredLock stored) {
        table.holders(key).forEach(held -> notes.put(held.owned().value(), ownNotes.about(held)));
        return Flux.fromIterable(stored.leases().keySet())
                .filter(owner -> !notes.containsKey(owner))
                .flatMap(owner -> store.inspection().note(key, owner, timeout)
                        .doOnNext(text -> HolderNote.parse(text).ifPresent(note -> notes.put(owner, note)))
                        .onErrorComplete(), NOTES_AT_ONCE)
                .takeUntilOther(clock.delay(timeout));
    }

    private LockInfo.Holder holder(String owner, long remainingMillis) {
        Optional<HolderNote> note = Optional.ofNullable(notes.get(owner));
        return new LockInfo.Holder(note.map(HolderNote::instance),
                note.map(HolderNote::sinceMillis).map(Instant::ofEpochMilli),
                Optional.of(remainingMillis).filter(millis -> millis != StoredLock.NO_EXPIRY).map(Duration::ofMillis));
    }

    @Override
    public void cancelled() {
        call.withdraw();
    }

    @Override
    public void abandon(LockInfo unwanted, ContextView context) {
        // nothing to clean up
    }
}
