package io.redislock.reactor.internal.store.quorum;

import io.redislock.internal.lease.Quorum;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.StoreFailure;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Signal;
import reactor.core.publisher.SignalType;
import reactor.core.publisher.Sinks;

/**
 * What the members of a quorum answer to one command, which is sent to all at the same time. The votes are emitted when
 * there are enough. The commands without an answer go on, and {@link #forEach} has their replies too.
 */
final class Votes<T> {

    private record Vote<T>(QuorumMember member, Mono<Answer<T>> reply) {
    }

    private final Quorum quorum;
    private final List<Vote<T>> all = new ArrayList<>();
    private final List<Answer<T>> answers = new ArrayList<>();
    private final List<Throwable> failures = new ArrayList<>();

    private Votes(Quorum quorum) {
        this.quorum = quorum;
    }

    /** @param enough whether to emit the votes before all members have answered or failed */
    static <T> Mono<Votes<T>> of(List<QuorumMember> members, Function<QuorumMember, Mono<Answer<T>>> command,
            Predicate<Votes<T>> enough) {
        return Mono.deferContextual(context -> {
            Votes<T> votes = new Votes<>(new Quorum(members.size()));
            Sinks.Empty<Void> cancelling = Sinks.empty();
            members.forEach(member -> votes.all.add(new Vote<>(member, command.apply(member).contextWrite(context)
                    .takeUntilOther(cancelling.asMono())
                    .cache())));
            // All are sent before an answer is counted: the first ones may decide.
            votes.forEach((member, reply) -> reply.subscribe(answer -> { }, failure -> { }));
            return Flux.fromIterable(votes.all)
                    .flatMap(vote -> vote.reply.materialize())
                    .doOnNext(votes::add)
                    .takeUntil(vote -> enough.test(votes))
                    .then(Mono.just(votes))
                    .doFinally(end -> {
                        if (end == SignalType.CANCEL) {
                            cancelling.tryEmitEmpty();
                        }
                    });
        });
    }

    private void add(Signal<Answer<T>> vote) {
        if (vote.hasError()) {
            failures.add(vote.getThrowable());
        } else if (vote.hasValue()) {
            answers.add(vote.get());
        }
    }

    /** Whether it is certain that a majority agrees, or that none will. */
    boolean isDecided(Predicate<? super T> agrees) {
        int agreed = count(agrees);
        return quorum.isDecided(agreed, answers.size() - agreed, failures.size());
    }

    boolean isMajority(Predicate<? super T> which) {
        return count(which) >= quorum.majority();
    }

    int count(Predicate<? super T> which) {
        return (int) replies().filter(which).count();
    }

    /** How many have neither answered nor failed. */
    int open() {
        return quorum.servers() - answers.size() - failures.size();
    }

    Stream<T> replies() {
        return answers.stream().map(Answer::reply);
    }

    /** The replies of all members, also those that are still to come. */
    void forEach(BiConsumer<QuorumMember, Mono<Answer<T>>> action) {
        all.forEach(vote -> action.accept(vote.member, vote.reply));
    }

    /** Answers this, unless a majority has failed. */
    <R> Mono<Answer<R>> answer(R reply) {
        return failures.size() >= quorum.majority() ? fail()
                : Mono.just(new Answer<>(reply, answers.stream().anyMatch(Answer::resent)));
    }

    /** Fails, because the members that have failed could have changed the result. */
    <R> Mono<R> fail() {
        return Mono.error(() -> {
            Throwable first = failures.get(0);
            String message = "no majority, because " + failures.size() + " of " + quorum.servers() + " servers failed: "
                    + first.getMessage();
            boolean mayHaveRun = failures.size() < quorum.servers() || isFailure(StoreFailure::outcomeUnknown);
            if (isFailure(StoreFailure::isTimeout)) {
                // Already over: a member cleans up in the right order.
                return StoreFailure.timedOut(message, first.getCause(), mayHaveRun,
                        mayHaveRun ? Mono.empty() : Mono.never(), Mono.empty());
            }
            return mayHaveRun ? StoreFailure.outcomeUnknown(message, first.getCause())
                    : StoreFailure.withoutEffect(message, first.getCause());
        });
    }

    private boolean isFailure(Predicate<StoreFailure> which) {
        return failures.stream().anyMatch(failure -> failure instanceof StoreFailure known && which.test(known));
    }
}
