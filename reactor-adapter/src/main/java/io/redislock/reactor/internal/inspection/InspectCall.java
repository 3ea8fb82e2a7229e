package io.redislock.reactor.internal.inspection;

import io.redislock.LockInfo;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.HolderNote;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.StoredLock;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.holding.HolderNoteWriter;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel.PlainSource;
import io.redislock.reactor.internal.overload.AdmissionControl;
import io.redislock.reactor.internal.overload.SingleCommandCall;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.Unavailable;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.waiting.LockTable;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * One call of {@code inspect}. It reads the key's leases from Redis, and then the {@link HolderNote} of each lease that
 * is held elsewhere.
 */
public record InspectCall(LockStore store, TimeSource clock, ShutdownPhaseTracker shutdown, HolderNoteWriter localNotes,
        LockTable table, LockKey key, LockOptions options) {

    private static final int MAX_CONCURRENT_NOTE_READS = 32;

    public PlainSource<LockInfo> createLockInfoSource() {
        SingleCommandCall<StoredLock> call = new SingleCommandCall<>(options,
                timeout -> store.inspection().readLeases(key, timeout));
        return new PlainSource<>(shutdown.isClosed() ? Mono.error(Unavailable.closed(key))
                : readLockInfo(call), call::withdrawIfQueued);
    }

    private Mono<LockInfo> readLockInfo(SingleCommandCall<StoredLock> call) {
        Map<String, HolderNote> notes = new ConcurrentHashMap<>();
        return call.admitAndSend(table.admission(), key, AdmissionControl.CallOrigin.QUERY,
                        (leases, timeout) -> leases.delayUntil(stored -> readHolderNotes(stored, notes)))
                .map(stored -> new LockInfo(key.name(), stored.kind(), stored.leases().entrySet().stream()
                        .map(lease -> toHolderInfo(Optional.ofNullable(notes.get(lease.getKey())), lease.getValue()))
                        .sorted(Comparator.comparing(holder -> holder.since().orElse(Instant.MAX)))
                        .toList()))
                .onErrorMap(failure -> Unavailable.unavailable(key, failure));
    }

    /**
     * Fills {@code notes}, by owner value. If a note cannot be read in time, it is left out, and the holder is reported
     * as unknown.
     */
    private Flux<String> readHolderNotes(StoredLock stored, Map<String, HolderNote> notes) {
        table.holders(key).forEach(held -> notes.put(held.ownedKey().value(), localNotes.createNoteFor(held)));
        return Flux.fromIterable(stored.leases().keySet())
                .filter(owner -> !notes.containsKey(owner))
                .flatMap(owner -> store.inspection().readHolderNote(key, owner, options.commandTimeout())
                        .doOnNext(text -> HolderNote.parse(text).ifPresent(note -> notes.put(owner, note)))
                        .onErrorComplete(), MAX_CONCURRENT_NOTE_READS)
                .takeUntilOther(clock.delay(options.commandTimeout()));
    }

    private static LockInfo.Holder toHolderInfo(Optional<HolderNote> note, long remainingMillis) {
        return new LockInfo.Holder(note.map(HolderNote::instance),
                note.map(HolderNote::sinceMillis).map(Instant::ofEpochMilli),
                Optional.of(remainingMillis).filter(millis -> millis != StoredLock.NO_EXPIRY).map(Duration::ofMillis));
    }
}
