package io.redislock.reactor.waiting;

import io.redislock.LockLoss;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.StoreLocks;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.support.EventLog;
import io.redislock.reactor.support.FaultyLockStore;
import io.redislock.reactor.support.FaultyLockStore.Fault;
import io.redislock.reactor.support.VirtualLocks;
import io.redislock.test.internal.ReactorClock;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import reactor.core.Disposable;
import reactor.core.publisher.Sinks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

/** The work under a lock has ended, and another caller of the process waits: it has the same lease, for no command. */
class HandingOnTest {

    private static final String KEY = "key";
    private static final Duration MINUTE = Duration.ofMinutes(1);
    private static final LockOptions OPTIONS = LockOptions.defaults().expiry(MINUTE).retry(10, MINUTE);

    private final VirtualLocks virtual = new VirtualLocks();
    private final FaultyLockStore store = virtual.store;
    /** What the event loop runs next. */
    private final Queue<Runnable> tasks = new ArrayDeque<>();
    private final EventLog events = new EventLog();
    private final ReactiveRedisLocks locks =
            StoreLocks.on(withAnEventLoop(), new ReactorClock(), OPTIONS, events);
    private final Call first = new Call(OPTIONS);
    private final Call second = new Call(OPTIONS);

    private LockStore withAnEventLoop() {
        return (LockStore) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {LockStore.class},
                (proxy, method, arguments) -> {
                    if (method.getName().equals("afterwards")) {
                        return tasks.add((Runnable) arguments[2]);
                    }
                    try {
                        return method.invoke(store, arguments);
                    } catch (InvocationTargetException thrown) {
                        throw thrown.getCause();
                    }
                });
    }

    /** A call of {@code withLock} whose work ends when it is told to. */
    private final class Call {

        private final Sinks.Empty<Void> work = Sinks.empty();
        private final LockOptions options;
        private Disposable subscription;
        private RedisLock lock;
        private String outcome = "none";
        /** What the caller's code does when the call is over. */
        private Runnable after = () -> { };

        Call(LockOptions options) {
            this.options = options;
        }

        Call begin() {
            subscription = locks.withLock(KEY, options, held -> {
                lock = held;
                return work.asMono();
            }).doOnSuccess(nothing -> {
                outcome = "done";
                after.run();
            }).subscribe(null, failure -> outcome = failure instanceof LockLostException lost
                    ? lost.reason().name() : failure.toString());
            return this;
        }

        /** The work ends, and the event loop finishes what it runs. */
        void end() {
            work.tryEmitEmpty();
            runTasks();
        }

        boolean works() {
            return lock != null && lock.isAcquired();
        }
    }

    private void runTasks() {
        for (Runnable next = tasks.poll(); next != null; next = tasks.poll()) {
            next.run();
        }
    }

    @BeforeEach
    void oneHoldsItAndOneWaits() {
        store.watching(true);
        first.begin();
        second.begin();
        assertThat(first.works()).isTrue();
        assertThat(second.works()).isFalse();
    }

    @AfterEach
    void allIsReleased() {
        first.end();
        second.end();
        virtual.pass(MINUTE);
        assertThat(store.value(KEY)).isEmpty();
        assertThat(locks.inUse().held()).isEmpty();
        locks.close().subscribe();
        virtual.close();
    }

    @Test
    void bareHandleThatInheritsAFixedLeaseIsRenewed() {
        second.subscription.dispose();
        Call fixed = new Call(OPTIONS.noRenewal()).begin();
        CompletableFuture<RedisLock> bare = locks.acquire(KEY).toFuture();
        first.end();
        int acquisitions = store.acquisitions();

        fixed.end();
        virtual.pass(MINUTE.multipliedBy(2));

        assertThat(store.acquisitions()).isEqualTo(acquisitions);
        assertThat(bare.getNow(null).release().block()).isTrue();
    }

    @Test
    void nextCallerHasTheSameLeaseOnTheServer() {
        String value = store.value(KEY).orElseThrow();
        virtual.pass(Duration.ofMillis(10));

        first.end();

        assertThat(second.works()).isTrue();
        assertThat(store.value(KEY)).contains(value);
        assertThat(store.releases()).isZero();
        assertThat(second.lock.remaining()).isLessThanOrEqualTo(MINUTE.minusMillis(10));
        assertThat(first.outcome).isEqualTo("done");
        assertThat(locks.inUse().held()).hasSize(1);
    }

    @Test
    void leaseEndsWhenTheLastCallerReleasesIt() {
        first.end();
        second.end();

        assertThat(second.outcome).isEqualTo("done");
        assertThat(store.releases()).isEqualTo(1);
        assertThat(store.value(KEY)).isEmpty();
    }

    /** What follows the end of the work on the same thread, such as a doFinally in it, still runs under the lock. */
    @Test
    void nextCallerBeginsWhenTheEventLoopHasFinishedWhatItRuns() {
        first.work.tryEmitEmpty();

        assertThat(first.works()).isFalse();
        assertThat(second.works()).isFalse();
        runTasks();
        assertThat(second.works()).isTrue();
    }

    @Test
    void keyIsReleasedOnceWhenTheEventLoopStaysBlocked() {
        String value = store.value(KEY).orElseThrow();
        first.work.tryEmitEmpty();
        virtual.pass(Duration.ofMillis(499));
        assertThat(second.works()).isFalse();

        virtual.pass(Duration.ofMillis(100));
        assertThat(first.outcome).isEqualTo("done");
        assertThat(second.works()).isTrue();
        runTasks();

        assertThat(store.releases()).isOne();
        assertThat(store.value(KEY).orElseThrow()).isEqualTo(second.lock.value()).isNotEqualTo(value);
    }

    @Test
    void keyIsReleasedWhenTheLastWaiterLeavesBeforeTheHandoff() {
        first.work.tryEmitEmpty();
        second.subscription.dispose();
        runTasks();

        assertThat(first.outcome).isEqualTo("done");
        assertThat(second.lock).isNull();
        assertThat(store.value(KEY)).isEmpty();
    }

    @Test
    void leaseWhoseAcquisitionMayRunAgainIsNotHandedOn() {
        first.end();
        second.end();
        store.faults(Fault.RESENT);
        Call resent = new Call(OPTIONS).begin();
        Call next = new Call(OPTIONS).begin();
        String value = store.value(KEY).orElseThrow();

        resent.end();

        assertThat(next.lock.value()).isNotEqualTo(value);
        next.end();
    }

    @Test
    void callIsOverOnlyWhenRedisHasConfirmedThatTheKeyWasStillOurs() {
        store.latency(Duration.ofMillis(1));
        first.end();
        assertThat(second.works()).isTrue();
        assertThat(first.outcome).isEqualTo("none");

        virtual.pass(Duration.ofMillis(1));

        assertThat(first.outcome).isEqualTo("done");
    }

    @Test
    void callersWhoReleaseDuringAQuestionShareTheNext() {
        List<Call> others = List.of(new Call(OPTIONS).begin(), new Call(OPTIONS).begin(), new Call(OPTIONS).begin());
        store.latency(Duration.ofMillis(1));
        int before = store.queries();

        first.end();
        second.end();
        others.get(0).end();
        others.get(1).end();
        virtual.pass(Duration.ofMillis(1));
        assertThat(List.of(first.outcome, second.outcome)).containsExactly("done", "none");
        virtual.pass(Duration.ofMillis(1));

        assertThat(List.of(second.outcome, others.get(0).outcome, others.get(1).outcome)).containsOnly("done");
        assertThat(store.queries() - before).isEqualTo(2);
        others.get(2).end();
    }

    @Test
    void bothLearnThatTheKeyWasDeletedUnnoticed() {
        store.watching(false);
        store.delete(KEY);

        first.end();

        assertThat(first.outcome).isEqualTo(LockLoss.DELETED.name());
        virtual.pass(Duration.ofSeconds(1));
        assertThat(second.outcome).isEqualTo(LockLoss.DELETED.name());
    }

    /** An earlier copy of the question, or the release of the last holder, may have run before. */
    @Test
    void keyThatIsGoneProvesNoLossWhenTheQuestionWasSentTwice() {
        store.watching(false);
        store.delete(KEY);
        store.faults(Fault.RESENT);

        first.end();

        assertThat(first.outcome).isEqualTo("done");
    }

    @Test
    void callIsDoneInTimeWithoutAnAnswerToItsQuestion() {
        store.faults(Fault.NO_REPLY);
        first.end();

        virtual.pass(OPTIONS.commandTimeout());

        assertThat(first.outcome).isEqualTo("done");
        assertThat(events.names()).contains("releaseFailed");
        assertThat(second.works()).isTrue();
    }

    @Test
    void nobodyWaitsForTheTimeoutsOfTwoQuestions() {
        Call third = new Call(OPTIONS).begin();
        store.faults(Fault.NO_REPLY, Fault.NO_REPLY);
        first.end();
        virtual.pass(Duration.ofMillis(10));
        second.end();

        virtual.pass(OPTIONS.commandTimeout());

        assertThat(List.of(first.outcome, second.outcome)).containsOnly("done");
        third.end();
    }

    /** The last release has left the key to a short expiry. */
    @Test
    void questionAfterTheLastReleaseChangesNothing() {
        LockOptions brief = OPTIONS.holdAtLeast(Duration.ofMillis(5));
        first.end();
        second.end();
        Call third = new Call(brief).begin();
        Call last = new Call(brief).begin();
        virtual.pass(Duration.ofMillis(5));
        store.faults(Fault.LATE);
        third.end();
        last.end();
        assertThat(store.value(KEY)).isPresent();

        store.runLate();
        virtual.pass(Duration.ofMillis(5));

        assertThat(store.value(KEY)).isEmpty();
    }

    /** Its own key may be gone, and the answer would have told. */
    @Test
    void nextHolderLooksAtItsKeyWhenTheQuestionHasNoAnswer() {
        store.watching(false);
        store.faults(Fault.NO_REPLY);
        first.end();
        store.delete(KEY);

        virtual.pass(OPTIONS.commandTimeout().plusMillis(1));

        assertThat(first.outcome).isEqualTo("done");
        assertThat(second.outcome).isEqualTo(LockLoss.DELETED.name());
    }

    @Test
    void redisIsAskedLessAndLessOftenWhileItIsSilent() {
        Call third = new Call(OPTIONS).begin();
        store.faults(Collections.nCopies(100, Fault.NO_REPLY).toArray(Fault[]::new));
        int before = store.commands();
        first.end();

        virtual.pass(MINUTE.minusSeconds(1));

        assertThat(second.works()).isTrue();
        assertThat(third.outcome).startsWith(LockUnavailableException.class.getName());
        assertThat(store.commands() - before).isLessThan(15);
    }

    /** Threads can send the two in this order. */
    @Test
    void releaseOfTheLastCallerConfirmsTheOthersToo() {
        store.faults(Fault.LATE);
        first.end();
        second.end();
        assertThat(first.outcome).isEqualTo("done");

        store.runLate();

        assertThat(List.of(first.outcome, second.outcome)).containsOnly("done");
    }

    @Test
    void callerWhoLeavesReleasesForAll() {
        first.work.tryEmitEmpty();
        Call third = new Call(OPTIONS).begin();
        runTasks();
        assertThat(second.works()).isTrue();

        locks.close().subscribe();
        runTasks();

        assertThat(first.outcome).isEqualTo("done");
        assertThat(second.outcome).isEqualTo(LockLoss.CLOSED.name());
        assertThat(third.works()).isFalse();
    }

    /** Reactor throws what the JVM calls fatal, a missing class for instance, right through every operator. */
    private static void missingClass() {
        throw new NoClassDefFoundError("thrown on purpose");
    }

    @Test
    void errorOfOneCallersCodeKeepsNoOtherFromTheAnswerToTheirQuestion() {
        Call third = new Call(OPTIONS).begin();
        Call last = new Call(OPTIONS).begin();
        store.latency(Duration.ofMillis(1));
        second.after = HandingOnTest::missingClass;
        first.end();
        second.end();
        third.end();

        passWhateverIsThrown(Duration.ofMillis(2));

        assertThat(List.of(first.outcome, second.outcome, third.outcome)).containsOnly("done");
        last.end();
    }

    @Test
    void errorOfTheLastCallersCodeKeepsNoOtherFromTheOutcomeOfItsRelease() {
        Call last = new Call(OPTIONS).begin();
        last.after = HandingOnTest::missingClass;
        store.latency(Duration.ofMillis(1));
        first.end();
        second.end();
        last.end();

        passWhateverIsThrown(Duration.ofMillis(2));

        assertThat(List.of(first.outcome, second.outcome, last.outcome)).containsOnly("done");
        AtomicBoolean closed = new AtomicBoolean();
        locks.close().subscribe(null, null, () -> closed.set(true));
        assertThat(closed).isTrue();
    }

    @Test
    void errorOfTheWorksOwnListenerDoesNotKeepTheLock() {
        first.lock.lost().doOnSuccess(none -> missingClass()).subscribe();

        catchThrowable(first::end);
        runTasks();

        assertThat(second.works()).isTrue();
        assertThat(first.outcome).isEqualTo("done");
    }

    private void passWhateverIsThrown(Duration duration) {
        catchThrowable(() -> virtual.pass(duration));
        virtual.pass(duration);
    }

    @Test
    void listenerIsToldOfOneHolderAtATime() {
        first.end();
        second.end();

        assertThat(events.names().stream().filter(name -> name.startsWith("acquired") || name.startsWith("released")))
                .containsExactly("acquired", "released", "acquired", "released");
    }

    @Test
    void ownerValueThatIsReadAfterwardsIsNotThatOfTheNextHolder() {
        String value = store.value(KEY).orElseThrow();
        first.end();

        assertThat(first.lock.value()).isNotEqualTo(value).isEqualTo(first.lock.value());
        assertThat(second.lock.value()).isEqualTo(value);
    }

    @Test
    void loggingTheLockKeepsNobodyFromHandingItOn() {
        assertThat(first.lock.toString()).doesNotContain(store.value(KEY).orElseThrow());

        first.end();

        assertThat(store.releases()).isZero();
    }

    static List<Arguments> reasonsToReleaseInstead() {
        return List.of(
                reason("the holder may use its owner value later", test -> test.first.lock.value()),
                reason("the key may have changed", test -> test.store.push(KEY)),
                reason("an answer to an extension may be late", test -> test.first.lock.extend(MINUTE).subscribe()),
                reason("other processes have their turn", test -> test.virtual.pass(Duration.ofMillis(20))));
    }

    private static Arguments reason(String name, Consumer<HandingOnTest> reason) {
        return Arguments.argumentSet(name, reason);
    }

    @ParameterizedTest
    @MethodSource("reasonsToReleaseInstead")
    void lockIsReleasedInstead(Consumer<HandingOnTest> reason) {
        reason.accept(this);

        first.end();

        assertThat(store.releases()).isEqualTo(1);
    }

    static List<Arguments> otherWishes() {
        return List.of(
                wish("another expiry", options -> options.expiry(MINUTE.multipliedBy(2))),
                wish("another timeout for the question", options -> options.commandTimeout(Duration.ofMillis(100))),
                wish("a fencing token", LockOptions::fenced));
    }

    private static Arguments wish(String name, UnaryOperator<LockOptions> wish) {
        return Arguments.argumentSet(name, wish);
    }

    @ParameterizedTest
    @MethodSource("otherWishes")
    void nextCallerWhoWantsSomethingElseGetsALeaseOfItsOwn(UnaryOperator<LockOptions> wish) {
        Call other = new Call(wish.apply(OPTIONS)).begin();
        first.end();
        String value = store.value(KEY).orElseThrow();

        second.end();
        virtual.pass(Duration.ofSeconds(1));

        assertThat(other.works()).isTrue();
        assertThat(store.value(KEY)).isPresent().get().isNotEqualTo(value);
        other.end();
    }

    @Test
    void leaseThatWasAnsweredLateIsNotHandedOn() {
        LockOptions brief = OPTIONS.expiry(Duration.ofSeconds(2)).noRenewal();
        first.end();
        second.end();
        store.latency(Duration.ofMillis(200));
        Call third = new Call(brief).begin();
        Call last = new Call(brief).begin();
        virtual.pass(Duration.ofMillis(200));
        store.latency(Duration.ZERO);
        assertThat(third.works()).isTrue();
        int before = store.releases();

        third.end();

        assertThat(last.works()).isTrue();
        assertThat(store.releases()).isEqualTo(before + 1);
        last.end();
    }

    /** It cannot tell an end from a cancel, after which something of the work may still run. */
    @Test
    void bareHandleReleases() {
        first.end();
        second.end();
        RedisLock bare = locks.acquire(KEY, OPTIONS).block();
        Call next = new Call(OPTIONS).begin();

        assertThat(bare.release().block()).isTrue();

        assertThat(tasks).isEmpty();
        assertThat(next.works()).isTrue();
        next.end();
    }

    /** Else each lease that follows is released at once, because its key may have changed. */
    @Test
    void nothingIsAskedBehindTheLastRelease() {
        Call third = new Call(OPTIONS).begin();
        Call fourth = new Call(OPTIONS).begin();
        Call fifth = new Call(OPTIONS).begin();
        store.latency(Duration.ofMillis(1));
        first.end();
        second.end();
        third.lock.value();
        third.end();
        virtual.pass(Duration.ofMillis(5));
        assertThat(List.of(first.outcome, second.outcome, third.outcome)).containsOnly("done");
        assertThat(fourth.works()).isTrue();

        fourth.end();

        assertThat(fifth.works()).isTrue();
        assertThat(store.releases()).isEqualTo(1);
        fifth.end();
        virtual.pass(Duration.ofMillis(5));
    }

    @Test
    void lastReleaseWithoutAnAnswerProvesNoLossOfThoseBefore() {
        Call third = new Call(OPTIONS).begin();
        store.latency(Duration.ofMillis(1));
        store.faults(Fault.REPLY_LOST, Fault.REPLY_LOST);

        first.end();
        second.end();
        third.end();
        virtual.pass(OPTIONS.commandTimeout().multipliedBy(3));

        assertThat(List.of(first.outcome, second.outcome, third.outcome)).containsOnly("done");
    }

    @Test
    void releaseByTheOwnerValueIsNoLossOfThoseBefore() {
        Call third = new Call(OPTIONS).begin();
        store.latency(Duration.ofMillis(1));
        first.end();
        second.end();

        locks.release(KEY, third.lock.value()).subscribe();
        virtual.pass(Duration.ofMillis(5));

        assertThat(List.of(first.outcome, second.outcome)).containsOnly("done");
        third.end();
    }
}
