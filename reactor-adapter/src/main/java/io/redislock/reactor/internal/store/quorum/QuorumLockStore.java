package io.redislock.reactor.internal.store.quorum;

import io.redislock.LockOptions;
import io.redislock.internal.lease.Quorum;
import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.internal.protocol.TakeReply;
import io.redislock.reactor.internal.overload.InFlightLimiter;
import io.redislock.reactor.internal.overload.InFlightLimiterProvider;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.Fencing;
import io.redislock.reactor.internal.store.InspectionStore;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.ProcessQueueStore;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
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
 *   acquired, busy, no answer       released on all; busy, or to be repeated if a majority is free then
 *   acquired, no answer, no answer  failed, and released on all
 * </pre>
 * A majority has the whole timeout. The others then have a quarter of it, which leaves time for another attempt.
 */
public final class QuorumLockStore implements LockStore, InFlightLimiterProvider {

    private static final int SHARE_OF_TIMEOUT = 4;
    /** Many round trips, on a local network. */
    private static final Duration MOMENT = Duration.ofMillis(10);

    private final List<QuorumMember> members = new ArrayList<>();
    /** One for all servers, so that a call is sent to all of them or to none. */
    private final InFlightLimiter window;
    private final TimeSource time;
    private final Quorum quorum;

    /** @param servers three or more, an odd number */
    public QuorumLockStore(List<LockStore> servers, TimeSource time) {
        this.time = time;
        this.window = InFlightLimiter.createForBroadcastCommands(servers, time);
        this.quorum = new Quorum(servers.size());
        servers.forEach(server -> members.add(new QuorumMember(server, members, time)));
    }

    /** A push from any server counts. */
    @Override
    public void watch(KeyWatcher watcher) {
        for (int index = 0; index < members.size(); index++) {
            members.get(index).store().watch(watcherOfServer(watcher, members.subList(0, index)));
        }
    }

    private KeyWatcher watcherOfServer(KeyWatcher watcher, List<QuorumMember> earlier) {
        return new KeyWatcher() {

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
                // The first server that is watched keeps the queue, whose changes no other server reports.
                watcher.unwatched(key -> keysOnTheWire.test(key)
                        && (!isWatched(key) || earlier.stream().noneMatch(member -> member.store().isWatched(key))));
            }

            @Override
            public boolean isAwaited(String keyOnTheWire) {
                return watcher.isAwaited(keyOnTheWire);
            }
        };
    }

    /** A lock changes its holder on a majority, of which one server at least reports it if a majority does. */
    @Override
    public boolean isWatched(String keyOnTheWire) {
        return members.stream().filter(member -> member.store().isWatched(keyOnTheWire)).count() >= quorum.majority();
    }

    /** The servers are independent, and a key that is left on a minority does not keep the lock busy. */
    @Override
    public boolean hasFailovers() {
        return false;
    }

    /** Rivals take and give back the servers that the holder has not won. */
    @Override
    public boolean changesWhileHeld(LockKey key) {
        return true;
    }

    @Override
    public String notifications(String keyOnTheWire) {
        return String.join(", ",
                members.stream().map(member -> member.store().notifications(keyOnTheWire)).distinct().toList());
    }

    @Override
    public InFlightLimiter inFlightLimiter(LockKey key) {
        return window;
    }

    @Override
    public @Nullable StoreFailure unreachable(LockKey key, Duration timeout) {
        List<StoreFailure> away = members.stream()
                .map(member -> member.store().unreachable(key, timeout))
                .filter(Objects::nonNull)
                .toList();
        return away.size() < quorum.majority() ? null : StoreFailure.withoutEffect(
                away.size() + " of " + quorum.servers() + " servers are away: " + away.get(0).getMessage(), null)
                .loggedIf(away.get(0).isLogged());
    }

    @Override
    public long nanosSinceHoldBack(LockKey key) {
        return members.stream().mapToLong(member -> member.store().nanosSinceHoldBack(key)).min().orElseThrow();
    }

    /** On the first server that can keep it. */
    @Override
    public @Nullable ProcessQueueStore queue(String keyOnTheWire) {
        return members.stream().map(member -> member.store().queue(keyOnTheWire)).filter(Objects::nonNull)
                .findFirst().orElse(null);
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
        return Votes.<AcquireReply>of(time, members, member -> member.write(key, token.value(), timeout,
                        store -> store.acquire(key, token, expiry, fencing, timeout)),
                votes -> untilWon(votes, AcquireReply::acquired, timeout)).flatMap(votes -> {
                    if (votes.isMajority(AcquireReply::acquired)) {
                        return votes.answer(AcquireReply.ACQUIRED);
                    }
                    // The caller repeats it, with another token: a release of this one may still be under way.
                    return retreat(votes, AcquireReply::acquired, failure -> failure.over().thenReturn(true), key,
                            token.value(), timeout)
                            .flatMap(free -> votes.answer(free ? AcquireReply.busy(Duration.ZERO) : busy(votes)));
                });
    }

    /** A caller that has lost still waits a moment, to learn whether it has split the votes. */
    private static <T> Duration untilWon(Votes<T> votes, Predicate<T> won, Duration timeout) {
        return votes.isMajority(won) ? Duration.ZERO : votes.isDecided(won) ? MOMENT : share(timeout);
    }

    /**
     * Gives back the servers of a caller without a majority, and emits whether a majority is free after that. Each of
     * the callers that have split the votes releases before it looks, so the last of them finds the lock free. These
     * steps share the timeout with the vote (rule 6). When it ends, the lock counts as busy.
     *
     * @param wonLate whether a command that has failed must be undone
     */
    private <T> Mono<Boolean> retreat(Votes<T> votes, Predicate<T> won, Function<StoreFailure, Mono<Boolean>> wonLate,
            LockKey key, String value, Duration timeout) {
        List<QuorumMember> own = votes.hasFailed() ? List.of() : votes.saying(won);
        votes.forEach((member, reply) -> reply.map(answer -> won.test(answer.reply()))
                .onErrorResume(StoreFailure.class, wonLate)
                .filter(mayBeHeld -> mayBeHeld && !own.contains(member))
                .subscribe(held -> member.releaseLater(key, value, timeout), failure -> { }));
        if (own.isEmpty()) {
            return Mono.just(false);
        }
        return Flux.fromIterable(own)
                .flatMap(member -> member.release(key, value, timeout).map(Answer::resent)
                        .doOnError(failure -> member.releaseLater(key, value, timeout)).onErrorReturn(true))
                .reduce(Boolean::logicalOr)
                .flatMap(uncertain -> uncertain ? Mono.just(false)
                        : isFree(key, timeout).delaySubscription(pauseAfterSplit(votes, own, timeout),
                                time.timerScheduler()))
                .cache() // so that the releases are never cancelled
                .timeout(Duration.ofNanos(Math.max(0, timeout.minus(votes.age()).toNanos())), Mono.just(false),
                        time.timerScheduler());
    }

    private Mono<Boolean> isFree(LockKey key, Duration timeout) {
        return values(key, timeout, votes -> votes.isDecided(Optional::isEmpty) ? Duration.ZERO : share(timeout))
                .map(votes -> votes.isMajority(Optional::isEmpty));
    }

    /**
     * Callers that have split the votes split them again, unless one is ahead by its distance to the farthest server.
     * The one that has won the first server goes ahead. Jitter decides if they list the servers in different orders.
     */
    private Duration pauseAfterSplit(Votes<?> votes, List<QuorumMember> own, Duration timeout) {
        long lead = Math.min(share(timeout).toNanos(), 2 * votes.slowestReply().toNanos());
        boolean goesAhead = own.contains(votes.saying(any -> true).get(0));
        return Duration.ofNanos((goesAhead ? 0 : lead) + time.random().nextLong(Math.max(MOMENT.toNanos(), lead)));
    }

    private AcquireReply busy(Votes<AcquireReply> votes) {
        return votes.count(reply -> reply.detail() == AcquireReply.Detail.READERS) > 0
                ? AcquireReply.heldByReaders(untilFree(votes)) : AcquireReply.busy(untilFree(votes));
    }

    private @Nullable Duration untilFree(Votes<AcquireReply> votes) {
        int free = Math.min(quorum.majority() - 1, votes.count(AcquireReply::acquired) + votes.open());
        return quorum.untilFree(free, votes.replies()
                .filter(reply -> !reply.acquired())
                .map(AcquireReply::holderRemaining)
                .toList());
    }

    /** Without a majority, the key is released where it was certainly taken: callers may share the value. */
    @Override
    public Mono<Answer<TakeReply>> take(LockKey key, String value, Duration expiry, Duration timeout) {
        return take(members, key, value, expiry, timeout);
    }

    /**
     * A split vote is repeated only among those that have answered: on the others, its release is still to come. A
     * writer's mark is not repeated, because the writer may have come and gone by then.
     */
    private Mono<Answer<TakeReply>> take(List<QuorumMember> among, LockKey key, String value, Duration expiry,
            Duration timeout) {
        return Votes.<TakeReply>of(time, members, member -> among.contains(member)
                        ? member.write(key, value, timeout, store -> store.take(key, value, expiry, timeout))
                        : Mono.error(StoreFailure.withoutEffect("a server did not answer the last attempt", null)),
                votes -> untilWon(votes, TakeReply.TAKEN::equals, timeout)).flatMap(votes -> {
                    if (votes.isMajority(TakeReply.TAKEN::equals)) {
                        return votes.answer(TakeReply.TAKEN);
                    }
                    TakeReply busy = votes.count(TakeReply.BUSY_WITH_EQUAL_VALUE::equals) > 0
                            ? TakeReply.BUSY_WITH_EQUAL_VALUE : TakeReply.BUSY;
                    return retreat(votes, TakeReply.TAKEN::equals,
                            failure -> failure.lateReply().map(late -> late.reply() == TakeReply.TAKEN), key, value,
                            timeout).flatMap(free -> {
                                if (votes.wasRejected() && nanosSinceHoldBack(key) < 0) {
                                    // The others are released, so its repetition can trust what it finds.
                                    return Mono.error(StoreFailure.withoutEffect("a majority holds locks back", null));
                                }
                                Duration left = timeout.minus(votes.age());
                                return free && !votes.isResent() && !key.sharing().isShared()
                                        && left.compareTo(votes.age()) > 0
                                        ? take(votes.saying(any -> true), key, value, expiry, left)
                                        : votes.answer(busy);
                            });
                });
    }

    /**
     * Done also when some servers had the key, and those that did not are no majority. A server that fails is released
     * later. Where callers share a value, that may take the key from the next of them on this server.
     */
    @Override
    public Mono<Answer<OwnedReply>> release(LockKey key, String value, Duration timeout) {
        return Votes.<OwnedReply>of(time, members, member -> member.release(key, value, timeout),
                votes -> votes.isDecided(OwnedReply.DONE::equals) ? Duration.ZERO : share(timeout))
                .flatMap(votes -> owned(votes)
                        .switchIfEmpty(votes.answer(OwnedReply.DONE))
                        .doOnNext(released -> votes.forEach((member, reply) ->
                                reply.subscribe(done -> { }, failure -> member.releaseLater(key, value, timeout)))));
    }

    /** A holder has lost its lock once any majority has answered, so a server that fails is not asked again. */
    @Override
    public Mono<Answer<OwnedReply>> evict(LockKey key, Duration timeout) {
        return Votes.<OwnedReply>of(time, members, member -> member.ask(key, timeout,
                        store -> store.evict(key, timeout)), votes -> Duration.ZERO)
                .flatMap(votes -> votes.answer(votes.count(OwnedReply.DONE::equals) > 0 ? OwnedReply.DONE
                        : votes.count(OwnedReply.OTHER::equals) > 0 ? OwnedReply.OTHER : OwnedReply.ABSENT));
    }

    @Override
    public Mono<Answer<OwnedReply>> extend(LockKey key, String value, Duration expiry, Duration timeout) {
        return Votes.<OwnedReply>of(time, members, member -> member.ask(key, timeout,
                        store -> store.extend(key, value, expiry, timeout)),
                votes -> votes.isDecided(OwnedReply.DONE::equals) ? Duration.ZERO : null)
                .flatMap(votes -> owned(votes).switchIfEmpty(votes.fail()));
    }

    /**
     * Also sets the key again where it is missing, because its server was away or has lost its data, unless it is
     * missing on a majority. Waits for all votes, because nothing may be sent after the answer: a release could come
     * first.
     */
    @Override
    public Mono<Answer<OwnedReply>> prolong(LockKey key, String value, Duration expiry, @Nullable Fencing fencing,
            Duration timeout) {
        return Votes.<OwnedReply>of(time, members, member -> member.ask(key, timeout,
                        store -> store.prolong(key, value, expiry, fencing, timeout)), votes -> share(timeout))
                .flatMap(votes -> votes.isMajority(reply -> reply != OwnedReply.DONE) ? owned(votes)
                        : votes.answer(OwnedReply.DONE)
                                .filterWhen(done -> setAgain(votes, key, value, expiry, timeout))
                                .switchIfEmpty(votes.fail()));
    }

    /**
     * Emits whether a majority has the key, and waits for no further server once it has. The commands are never
     * cancelled, or a release could overtake them.
     */
    private Mono<Boolean> setAgain(Votes<OwnedReply> votes, LockKey key, String value, Duration expiry,
            Duration timeout) {
        int needed = Math.max(0, quorum.majority() - votes.count(OwnedReply.DONE::equals));
        return Mono.deferContextual(context -> {
            List<Mono<Answer<TakeReply>>> commands = votes.saying(OwnedReply.ABSENT::equals).stream()
                    .map(member -> member.write(key, value, timeout, store -> store.take(key, value, expiry, timeout))
                            .onErrorComplete().contextWrite(context).cache())
                    .toList();
            commands.forEach(Mono::subscribe);
            return Flux.merge(commands).filter(answer -> answer.reply() != TakeReply.BUSY)
                    .take(needed).count().map(set -> set == needed);
        });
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
    public @Nullable String whyUnsupported(LockOptions options) {
        if (options.permits().isPresent()) {
            return "permits() is not available with Redlock: holders can have different majorities, so together they "
                    + "can exceed a limit that each server keeps";
        }
        if (RequiredReplicas.areRequiredBy(options)) {
            return RequiredReplicas.of(options).describeOption()
                    + " is not available with Redlock, which relies on independent servers instead of replicas";
        }
        return options.isFenced()
                ? "fenced() cannot be had here: independent servers cannot mint tokens that always grow" : null;
    }

    /** The value that a majority holds. */
    @Override
    public Mono<Answer<Optional<String>>> query(LockKey key, Duration timeout) {
        return values(key, timeout, votes -> common(votes).isPresent() ? Duration.ZERO : null)
                .flatMap(votes -> common(votes).isPresent() || votes.count(any -> true) == quorum.servers()
                        ? votes.answer(common(votes).orElse(Optional.empty())) : votes.fail());
    }

    private Mono<Votes<Optional<String>>> values(LockKey key, Duration timeout,
            Function<Votes<Optional<String>>, @Nullable Duration> patience) {
        return Votes.of(time, members, member -> member.ask(key, timeout, store -> store.query(key, timeout)),
                patience);
    }

    private static Optional<Optional<String>> common(Votes<Optional<String>> votes) {
        return votes.replies().filter(value -> votes.isMajority(value::equals)).findFirst();
    }

    @Override
    public InspectionStore inspection() {
        return new QuorumInspectionStore(members, quorum, time, QuorumLockStore::share);
    }

    @Override
    public Mono<Void> close() {
        return Flux.fromIterable(members).flatMap(QuorumMember::close).then();
    }

    private static Duration share(Duration timeout) {
        return Duration.ofNanos(timeout.toNanos() / SHARE_OF_TIMEOUT); // dividedBy would compute with BigDecimal
    }
}
