package io.redislock.reactor.internal.store.quorum;

import io.redislock.internal.lease.Quorum;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.BaseSubscriber;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.MonoSink;
import reactor.core.publisher.Sinks;
import reactor.util.context.Context;

/**
 * What the members of a quorum answer to one command, which is sent to all at the same time. The votes are emitted when
 * there are enough. The commands without an answer go on, and {@link #forEach} has their replies too.
 */
final class Votes<T> {

    private final Quorum quorum;
    private final List<Vote> all = new ArrayList<>();
    /** These two are guarded by this object's monitor, and do not change once the votes are emitted. */
    private final List<Answer<T>> answers = new ArrayList<>();
    private final List<Throwable> failures = new ArrayList<>();
    private final Function<Votes<T>, @Nullable Duration> patience;
    private final Context context;
    private final TimeSource time;
    private final long startNanos;
    private @Nullable MonoSink<Votes<T>> sink;
    private @Nullable Duration waitingFor;
    private Disposable timer = Disposables.disposed();
    private boolean allSent;
    private Duration slowestReply = Duration.ZERO;

    private Votes(TimeSource time, Quorum quorum, Function<Votes<T>, @Nullable Duration> patience,
            MonoSink<Votes<T>> sink) {
        this.time = time;
        this.startNanos = time.nanoTime();
        this.quorum = quorum;
        this.patience = patience;
        this.sink = sink;
        this.context = Context.of(sink.contextView());
    }

    /**
     * @param patience how much longer to wait for the open votes, once a majority has answered; {@code null} for as
     *     long as they take
     */
    static <T> Mono<Votes<T>> of(TimeSource time, List<QuorumMember> members,
            Function<QuorumMember, Mono<Answer<T>>> command, Function<Votes<T>, @Nullable Duration> patience) {
        return Mono.create(sink -> {
            Votes<T> votes = new Votes<>(time, new Quorum(members.size()), patience, sink);
            members.forEach(member -> votes.all.add(votes.new Vote(member)));
            sink.onCancel(() -> votes.all.forEach(BaseSubscriber::cancel));
            // A cancelled BaseSubscriber would log an error as dropped.
            votes.all.forEach(vote ->
                    command.apply(vote.member).doOnError(vote::hookOnError).onErrorComplete().subscribe(vote));
            votes.record(() -> votes.allSent = true); // the first answers may decide
        });
    }

    private void record(Runnable event) {
        synchronized (this) {
            if (sink == null) {
                return;
            }
            event.run();
            Duration wait = open() == 0 || hasFailed() ? Duration.ZERO
                    : answers.size() < quorum.majority() ? null : patience.apply(this);
            if (!allSent || wait == null || wait.equals(waitingFor)) {
                return;
            }
            timer.dispose();
            waitingFor = wait;
            if (!wait.isZero()) {
                timer = time.schedule(this::emit, wait);
                return;
            }
        }
        emit();
    }

    private void emit() {
        MonoSink<Votes<T>> waiting;
        synchronized (this) {
            waiting = sink;
            sink = null;
            timer = Disposables.disposed();
        }
        if (waiting != null) {
            waiting.success(this);
        }
    }

    /** Whether it is certain that a majority agrees, or that none will. */
    boolean isDecided(Predicate<? super T> agrees) {
        int agreed = count(agrees);
        return quorum.isDecided(agreed, answers.size() - agreed, failures.size());
    }

    boolean hasFailed() {
        return failures.size() >= quorum.majority();
    }

    Duration age() {
        return Duration.ofNanos(time.nanoTime() - startNanos);
    }

    /** Unlike the age, this leaves out the wait for members that have not answered. */
    Duration slowestReply() {
        return slowestReply;
    }

    boolean isMajority(Predicate<? super T> which) {
        return count(which) >= quorum.majority();
    }

    int count(Predicate<? super T> which) {
        int count = 0;
        for (Answer<T> answer : answers) {
            count += which.test(answer.reply()) ? 1 : 0;
        }
        return count;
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
        all.forEach(vote -> action.accept(vote.member, vote.reply.asMono()));
    }

    /** The members whose reply was counted, and is of this kind. */
    List<QuorumMember> saying(Predicate<? super T> which) {
        return all.stream().filter(vote -> vote.counted != null && which.test(vote.counted))
                .map(vote -> vote.member).toList();
    }

    /** Whether a copy of a command that was answered may still run. */
    boolean isResent() {
        return answers.stream().anyMatch(Answer::resent);
    }

    /** Answers this, unless a majority has failed. */
    <R> Mono<Answer<R>> answer(R reply) {
        return hasFailed() ? fail() : Mono.just(new Answer<>(reply, isResent()));
    }

    /** Fails, because the members that have failed could have changed the result. */
    <R> Mono<R> fail() {
        return Mono.error(() -> {
            if (failures.isEmpty()) {
                return StoreFailure.outcomeUnknown("no majority, because the servers disagree", null);
            }
            Throwable first = failures.get(0);
            String message = "no majority, because " + failures.size() + " of " + quorum.servers() + " servers failed: "
                    + failures.stream().map(Throwable::getMessage).distinct().collect(Collectors.joining("; "));
            boolean mayHaveRun = failures.size() < quorum.servers() || isFailure(StoreFailure::outcomeUnknown);
            if (isFailure(StoreFailure::isTimeout)) {
                return StoreFailure.timedOut(message, first.getCause(), mayHaveRun,
                        mayHaveRun ? overOnAMajority() : Mono.never(), Mono.empty());
            }
            return StoreFailure.of(message, first.getCause(), mayHaveRun);
        });
    }

    /** The others may be away for good. Each member cleans up in the right order by itself. */
    private Mono<Void> overOnAMajority() {
        return Flux.fromIterable(all)
                .flatMap(vote -> vote.reply.asMono().then().onErrorResume(QuorumMember::mayRunUntil).thenReturn(vote))
                .take(quorum.majority()).then();
    }

    /** Whether a majority has failed, and the commands of those members certainly had no effect. */
    boolean wasRejected() {
        return hasFailed() && !isFailure(StoreFailure::outcomeUnknown);
    }

    private boolean isFailure(Predicate<StoreFailure> which) {
        return failures.stream().anyMatch(failure -> failure instanceof StoreFailure known && which.test(known));
    }

    private final class Vote extends BaseSubscriber<Answer<T>> {

        private final QuorumMember member;
        private final Sinks.One<Answer<T>> reply = Sinks.unsafe().one();
        private @Nullable T counted;

        Vote(QuorumMember member) {
            this.member = member;
        }

        @Override
        protected void hookOnNext(Answer<T> answer) {
            reply.tryEmitValue(answer);
            record(() -> {
                counted = answer.reply();
                answers.add(answer);
                slowestReply = age();
            });
        }

        @Override
        protected void hookOnError(Throwable failure) {
            reply.tryEmitError(failure);
            record(() -> failures.add(failure));
        }

        @Override
        public Context currentContext() {
            return context;
        }
    }
}
