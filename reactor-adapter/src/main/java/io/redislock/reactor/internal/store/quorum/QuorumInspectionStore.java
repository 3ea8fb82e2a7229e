package io.redislock.reactor.internal.store.quorum;

import io.redislock.internal.lease.Quorum;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.StoredLock;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.InspectionStore;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import reactor.core.publisher.Mono;

/**
 * Shows who holds a lock under Redlock. A holder note is written to all servers, and read from any server that has it.
 *
 * @param gracePeriod computes, from a command's timeout, how long to wait for the remaining servers once a majority has
 *     replied
 */
record QuorumInspectionStore(List<QuorumMember> members, Quorum quorum, TimeSource time,
        UnaryOperator<Duration> gracePeriod)
        implements InspectionStore {

    /**
     * A server that has not replied is assumed to have every lease that another server has reported, so that a lock
     * that may be held is never shown as free.
     */
    @Override
    public Mono<StoredLock> readLeases(LockKey key, Duration timeout) {
        return sendToAllServers(key, timeout, store -> store.readLeases(key, timeout), any -> false).map(replies ->
                StoredLock.mergeByQuorum(quorum.majority() - (quorum.servers() - replies.size()), replies));
    }

    @Override
    public Mono<String> readHolderNote(LockKey key, String owner, Duration timeout) {
        return sendToAllServers(key, timeout, store -> store.readHolderNote(key, owner, timeout).singleOptional(),
                Optional::isPresent)
                .flatMap(replies -> Mono.justOrEmpty(replies.stream().flatMap(Optional::stream).findFirst()));
    }

    @Override
    public Mono<Void> setHolderNote(LockKey key, String owner, String text, long lifeMillis, Duration timeout) {
        return sendToAllServers(key, timeout,
                store -> store.setHolderNote(key, owner, text, lifeMillis, timeout).thenReturn(true), any -> true)
                        .then();
    }

    /** Waits for a majority to reply, and then for the grace period unless a reply is sufficient. */
    private <T> Mono<List<T>> sendToAllServers(LockKey key, Duration timeout,
            Function<InspectionStore, Mono<T>> command, Predicate<T> isSufficient) {
        return Votes.<T>of(time, members,
                member -> member.ask(key, timeout, store -> command.apply(store.inspection()))
                        .map(reply -> new Answer<>(reply, false)),
                votes -> votes.count(isSufficient) > 0 ? Duration.ZERO : gracePeriod.apply(timeout))
                .flatMap(votes -> votes.answer(votes.replies().toList()))
                .map(Answer::reply);
    }
}
