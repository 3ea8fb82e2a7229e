package io.redislock.reactor.internal.composed;

import io.redislock.LockLoss;
import io.redislock.LockState;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.work.WorkContext;
import java.time.Duration;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

/**
 * Presents several locks, its parts, as one lock that is held while all parts are held. The key, owner value and
 * fencing token are those of the first part.
 */
public final class CompositeLock implements RedisLock, WorkContext {

    private static final List<LockState> STATES_WORST_FIRST = List.of(LockState.LOST, LockState.RELEASED,
            LockState.SUSPECT);

    private final List<String> keys;
    private final List<RedisLock> parts;
    /** Remembered so that {@link #key} and {@link #loss} describe the same part, even if another is lost later. */
    private final AtomicReference<@Nullable RedisLock> firstLostPart = new AtomicReference<>();

    public CompositeLock(List<String> keys, List<RedisLock> parts) {
        this.keys = keys;
        this.parts = parts;
    }

    /**
     * Emits whether the command emitted true for every part. Every command runs to its end, even after a cancellation
     * or an error. The first error is signalled once all commands have ended.
     */
    public static Mono<Boolean> runOnAllParts(List<RedisLock> parts, Function<RedisLock, Mono<Boolean>> command) {
        List<Mono<Boolean>> commands = parts.stream().map(command).toList();
        // Go from the last part to the first, without waiting for replies. The order matters for a release: a competing
        // caller acquires from first to last, so it waits for the first key. If that key were released first, the
        // caller could wake up and find the other keys still locked.
        return Mono.defer(() -> Flux.range(1, commands.size())
                .flatMap(fromEnd -> commands.get(commands.size() - fromEnd).materialize(), Integer.MAX_VALUE, 1)
                .collectList()
                .flatMapIterable(outcomes -> outcomes)
                .<Boolean>dematerialize()
                .reduce(true, Boolean::logicalAnd)
                .cache());
    }

    Map<String, RedisLock> partsByKey() {
        Map<String, RedisLock> byKey = new LinkedHashMap<>();
        for (int i = 0; i < keys.size(); i++) {
            byKey.put(keys.get(i), parts.get(i));
        }
        return Collections.unmodifiableMap(byKey);
    }

    @Override
    public Context within(Context caller) {
        return WorkContext.of(parts.get(0), caller);
    }

    /** Once a part is lost, returns that part's key, so that the {@code LockLostException} names it. */
    @Override
    public String key() {
        return findLostPart().orElse(parts.get(0)).key();
    }

    @Override
    public String value() {
        return parts.get(0).value();
    }

    @Override
    public OptionalLong fencingToken() {
        return parts.get(0).fencingToken();
    }

    @Override
    public boolean isAcquired() {
        return parts.stream().allMatch(RedisLock::isAcquired);
    }

    @Override
    public LockState state() {
        List<LockState> states = parts.stream().map(RedisLock::state).toList();
        return STATES_WORST_FIRST.stream().filter(states::contains).findFirst().orElse(LockState.HELD);
    }

    @Override
    public Duration remaining() {
        return parts.stream().map(RedisLock::remaining).min(Duration::compareTo).orElseThrow();
    }

    @Override
    public Mono<Boolean> extend(Duration expiry) {
        return runOnAllParts(parts, part -> part.extend(expiry));
    }

    @Override
    public Mono<Boolean> release() {
        return runOnAllParts(parts, RedisLock::release);
    }

    @Override
    public Mono<LockLoss> lost() {
        return Flux.fromIterable(parts).flatMap(RedisLock::lost, parts.size(), 1).next()
                .map(signalled -> loss().orElse(signalled));
    }

    @Override
    public Optional<LockLoss> loss() {
        return findLostPart().flatMap(RedisLock::loss);
    }

    @Override
    public boolean isRevoked() {
        return findLostPart().filter(RedisLock::isRevoked).isPresent();
    }

    private Optional<RedisLock> findLostPart() {
        for (RedisLock part : parts) {
            if (part.loss().isPresent()) {
                firstLostPart.compareAndSet(null, part);
            }
        }
        return Optional.ofNullable(firstLostPart.get());
    }

    @Override
    public String toString() {
        return parts.toString();
    }
}
