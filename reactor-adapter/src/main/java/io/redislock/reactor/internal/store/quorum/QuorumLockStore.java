package io.redislock.reactor.internal.store.quorum;

import io.redislock.internal.lease.Quorum;
import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.TakeReply;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.Fencing;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.StoreFailure;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * A store over the stores of independent servers, the Redlock algorithm: a key is held when a majority holds it, see
 * {@link Quorum}.
 *
 * <p>Every command is sent to all servers at the same time, and answered when the result is certain:
 * <pre>
 *   acquired, acquired, ...         acquired; the third server is released with the others, after its own answer
 *   busy, busy, ...                 busy
 *   acquired, busy, no answer       busy, and released on all
 *   acquired, no answer, no answer  failed, and released on all
 * </pre>
 * A server has a quarter of the timeout, so that waiting for a silent one leaves time for another attempt.
 */
public final class QuorumLockStore implements LockStore {

    private static final int SHARE_OF_TIMEOUT = 4;
    /** Many round trips. */
    private static final Duration LONGEST_PAUSE = Duration.ofMillis(10);

    private final List<QuorumMember> members;
    private final Quorum quorum;

    /** @param servers three or more, an odd number */
    public QuorumLockStore(List<LockStore> servers) {
        this.quorum = new Quorum(servers.size());
        this.members = servers.stream().map(QuorumMember::new).toList();
    }

    /** A push from any server counts. */
    @Override
    public void watch(KeyWatcher watcher) {
        KeyWatcher ofEach = new KeyWatcher() {

            @Override
            public void changed(String keyOnTheWire) {
                watcher.changed(keyOnTheWire);
            }

            @Override
            public void mayHaveChanged(Predicate<String> keysOnTheWire) {
                watcher.mayHaveChanged(keysOnTheWire);
            }

            @Override
            public void unwatched(Predicate<String> keysOnTheWire) {
                watcher.unwatched(key -> keysOnTheWire.test(key) && !isWatched(key));
            }
        };
        members.forEach(member -> member.store().watch(ofEach));
    }

    /** A lock changes its holder on a majority, of which one server at least reports it if a majority does. */
    @Override
    public boolean isWatched(String keyOnTheWire) {
        return members.stream().filter(member -> member.store().isWatched(keyOnTheWire)).count() >= quorum.majority();
    }

    @Override
    public @Nullable StoreFailure unreachable(LockKey key) {
        List<StoreFailure> away = members.stream()
                .map(member -> member.store().unreachable(key))
                .filter(Objects::nonNull)
                .toList();
        return away.size() < quorum.majority() ? null : StoreFailure.withoutEffect(
                away.size() + " of " + quorum.servers() + " servers are away: " + away.get(0).getMessage(), null);
    }

    @Override
    public void together(LockKey key, Runnable sending) {
        Runnable all = sending;
        for (QuorumMember member : members) {
            Runnable inner = all;
            all = () -> member.store().together(key, inner);
        }
        all.run();
    }

    @Override
    public Mono<Answer<AcquireReply>> acquire(LockKey key, OwnerToken token, Duration expiry,
            @Nullable Fencing fencing, Duration timeout) {
        return Votes.<AcquireReply>of(members, member -> member.set(key, token.value(),
                        store -> store.acquire(key, token, expiry, fencing, share(timeout))),
                votes -> votes.isDecided(AcquireReply::acquired)).flatMap(votes -> {
                    if (votes.isMajority(AcquireReply::acquired)) {
                        return votes.answer(AcquireReply.ACQUIRED);
                    }
                    votes.forEach((member, reply) -> reply.map(answer -> answer.reply().acquired())
                            .onErrorResume(StoreFailure.class, failure -> failure.over().thenReturn(true))
                            .filter(mayBeHeld -> mayBeHeld)
                            .subscribe(held -> member.releaseLater(key, token.value()), failure -> { }));
                    Mono<Answer<AcquireReply>> busy = votes.answer(AcquireReply.busy(untilFree(votes)));
                    return votes.count(AcquireReply::acquired) == 0 ? busy : busy.delaySubscription(anyPause());
                });
    }

    /** Callers that have split the votes would split them again if they all came back at once. */
    private static Duration anyPause() {
        return Duration.ofNanos(ThreadLocalRandom.current().nextLong(LONGEST_PAUSE.toNanos()));
    }

    private @Nullable Duration untilFree(Votes<AcquireReply> votes) {
        return quorum.untilFree(votes.count(AcquireReply::acquired) + votes.open(), votes.replies()
                .filter(reply -> !reply.acquired())
                .map(AcquireReply::holderRemaining)
                .toList());
    }

    /** Without a majority, the key is released where it was certainly taken: callers may share the value. */
    @Override
    public Mono<Answer<TakeReply>> take(LockKey key, String value, Duration expiry, Duration timeout) {
        return Votes.<TakeReply>of(members, member -> member.set(key, value,
                        store -> store.take(key, value, expiry, share(timeout))),
                votes -> votes.isDecided(TakeReply.TAKEN::equals)).flatMap(votes -> {
                    if (votes.isMajority(TakeReply.TAKEN::equals)) {
                        return votes.answer(TakeReply.TAKEN);
                    }
                    votes.forEach((member, reply) -> reply.<Object>map(Answer::reply)
                            .onErrorResume(StoreFailure.class, StoreFailure::lateReply)
                            .filter(TakeReply.TAKEN::equals)
                            .subscribe(taken -> member.releaseLater(key, value), failure -> { }));
                    return votes.answer(votes.count(TakeReply.BUSY_WITH_EQUAL_VALUE::equals) > 0
                            ? TakeReply.BUSY_WITH_EQUAL_VALUE : TakeReply.BUSY);
                });
    }

    /**
     * Done also when some servers had the key, and those that did not are no majority. A server that fails is released
     * later. Where callers share a value, that may take the key from the next of them on this server.
     */
    @Override
    public Mono<Answer<OwnedReply>> release(LockKey key, String value, Duration timeout) {
        return Votes.<OwnedReply>of(members, member -> member.release(key, value, share(timeout)),
                votes -> votes.isDecided(OwnedReply.DONE::equals)).flatMap(votes -> owned(votes)
                        .switchIfEmpty(votes.answer(OwnedReply.DONE))
                        .doOnNext(released -> votes.forEach((member, reply) ->
                                reply.subscribe(done -> { }, failure -> member.releaseLater(key, value)))));
    }

    @Override
    public Mono<Answer<OwnedReply>> extend(LockKey key, String value, Duration expiry, Duration timeout) {
        return Votes.<OwnedReply>of(members, member -> member.ask(key,
                        store -> store.extend(key, value, expiry, share(timeout))),
                votes -> votes.isDecided(OwnedReply.DONE::equals))
                .flatMap(votes -> owned(votes).switchIfEmpty(votes.fail()));
    }

    /**
     * Also sets the key again where it is missing, because its server was away or has lost its data, unless it is
     * missing on a majority. Waits for all servers, because nothing may be sent after the answer: a release could come
     * first.
     */
    @Override
    public Mono<Answer<OwnedReply>> prolong(LockKey key, String value, Duration expiry, @Nullable Fencing fencing,
            Duration timeout) {
        return Votes.<OwnedReply>of(members, member -> member.ask(key,
                        store -> store.prolong(key, value, expiry, fencing, share(timeout))), votes -> false)
                .flatMap(votes -> votes.isMajority(reply -> reply != OwnedReply.DONE) ? owned(votes)
                        : votes.answer(OwnedReply.DONE)
                                .filterWhen(done -> setAgain(votes, key, value, expiry, share(timeout))
                                        .map(set -> votes.count(OwnedReply.DONE::equals) + set >= quorum.majority()))
                                .switchIfEmpty(votes.fail()));
    }

    private static Mono<Long> setAgain(Votes<OwnedReply> votes, LockKey key, String value, Duration expiry,
            Duration timeout) {
        List<Mono<Answer<TakeReply>>> commands = new ArrayList<>();
        votes.forEach((member, reply) -> commands.add(reply
                .filter(answer -> answer.reply() == OwnedReply.ABSENT)
                .flatMap(missing -> member.set(key, value, store -> store.take(key, value, expiry, timeout)))
                .onErrorComplete()));
        return Flux.merge(commands).filter(answer -> answer.reply() != TakeReply.BUSY).count();
    }

    /** What a majority says about a key and its owner; empty when there is none. */
    private static Mono<Answer<OwnedReply>> owned(Votes<OwnedReply> votes) {
        if (votes.isMajority(OwnedReply.DONE::equals)) {
            return votes.answer(OwnedReply.DONE);
        }
        if (votes.isMajority(reply -> reply != OwnedReply.DONE)) {
            return votes.answer(votes.isMajority(OwnedReply.OTHER::equals) ? OwnedReply.OTHER : OwnedReply.ABSENT);
        }
        return Mono.empty();
    }

    @Override
    public Optional<String> whyNoFencingTokens() {
        return Optional.of("independent servers cannot mint tokens that always grow");
    }

    /** The value that a majority holds. */
    @Override
    public Mono<Answer<Optional<String>>> query(LockKey key, Duration timeout) {
        return Votes.<Optional<String>>of(members, member -> member.ask(key,
                        store -> store.query(key, share(timeout))),
                votes -> common(votes).isPresent())
                .flatMap(votes -> common(votes).isPresent() || votes.count(any -> true) == quorum.servers()
                        ? votes.answer(common(votes).orElse(Optional.empty())) : votes.fail());
    }

    private static Optional<Optional<String>> common(Votes<Optional<String>> votes) {
        return votes.replies().filter(value -> votes.isMajority(value::equals)).findFirst();
    }

    @Override
    public Mono<Void> close() {
        return Flux.fromIterable(members).flatMap(QuorumMember::close).then();
    }

    private static Duration share(Duration timeout) {
        return Duration.ofNanos(timeout.toNanos() / SHARE_OF_TIMEOUT); // dividedBy would compute with BigDecimal
    }
}
