package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.RedisCommandTimeoutException;
import io.lettuce.core.tracing.TraceContext;
import io.redislock.reactor.internal.lettuce.command.ErrorHint;
import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import io.redislock.reactor.internal.lettuce.command.StoreCommand.Purpose;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.lettuce.loop.EventLoopWatchdog;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.Deadline;
import io.redislock.reactor.internal.time.TimeSource;
import java.io.IOException;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicIntegerFieldUpdater;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;
import reactor.core.publisher.Sinks;

/**
 * One request and its reply as a {@code Mono}. Each subscription is an {@code Exchange}, which sends the request as a
 * {@link StoreCommand}, and replaces that with another if the reply or the failure calls for it. Lettuce may also write
 * each command several times, after reconnects. So a request must be safe to repeat, and each outcome has two parts:
 * <ul>
 * <li><b>Is another command sent?</b> {@code resendAfter} and {@code holdsBackReply} have the causes. Only the
 *     timeout limits their number, and none is sent after it or after a cancel.
 * <li><b>May the request have run?</b> The caller must then clean up, and cannot trust a reply such as "absent".
 *     {@code mayHaveRun} decides: each write of each command counts, unless its own reply rules that out.
 * </ul>
 *
 * <p>A plain {@code timeout()} would cancel the command, and its late reply would be lost. Here the timeout
 * <em>withdraws</em> the command, which works only if it is not written yet. The subscriber gets a {@link StoreFailure}
 * either way, and what happens afterwards goes to that failure's {@code Aftermath}. The same holds if the client's own
 * timeout comes first.
 *
 * <p>Replies come on an event loop, the timeout on the timer, and a cancel on any thread. Whichever moves the phase to
 * {@code OVER} takes the subscriber:
 * <pre>
 *   CREATED --request--> SENT --reply, failure, timeout or cancel--> OVER
 * </pre>
 *
 * @param <R> what the client decodes
 * @param <T> what the parser makes of it
 */
public final class StoreCall<R, T> extends Mono<Answer<T>> {

    /** Finds the server for a command. */
    public interface Router {

        /** Leads to the server that has this key, as far as is known. */
        PrimaryConnection to(String key);

        /** How to send a copy of a command after this error of a server; {@code null} when the error is the answer. */
        default @Nullable Consumer<StoreCommand<?>> redirection(String key, PrimaryConnection from,
                StoreCommand<?> refused, String error) {
            return null;
        }
    }

    private final Router router;
    private final StoreRequest<R> request;
    private final Function<? super R, ? extends T> parser;
    private final Duration timeout;
    private Purpose purpose = Purpose.OTHER;

    public StoreCall(Router router, StoreRequest<R> request, Function<? super R, ? extends T> parser,
            Duration timeout) {
        this.router = router;
        this.request = request;
        this.parser = parser;
        this.timeout = timeout;
    }

    /** To be called before subscribing. */
    public StoreCall<R, T> as(Purpose its) {
        purpose = its;
        return this;
    }

    @Override
    public void subscribe(CoreSubscriber<? super Answer<T>> actual) {
        actual.onSubscribe(new Exchange<>(this, actual));
    }

    /** What happens to a command after its subscriber got the error that there is no answer. */
    private static final class Aftermath<T> {

        /** Completes when the command is over. A reply may still come when only the client has given it up. */
        private final Sinks.Empty<Void> over = Sinks.empty();
        private final Sinks.One<Answer<T>> late = Sinks.one();

        void replied(@Nullable Answer<T> answer) {
            if (answer == null) {
                late.tryEmitEmpty();
            } else {
                late.tryEmitValue(answer);
            }
            over.tryEmitEmpty();
        }
    }

    /** The command that replaces the last one, and the way to its server. */
    private record Resend<R>(StoreCommand<R> command, Consumer<? super StoreCommand<R>> route) {
    }

    private static final class Exchange<R, T> extends Deadline
            implements Subscription, StoreCommand.Listener<R>, AttemptsInOutage.Attempt {

        private static final Duration BUSY_PAUSE = Duration.ofMillis(100);

        private static final int CREATED = 0;
        private static final int SENT = 1;
        private static final int OVER = 2;

        @SuppressWarnings("rawtypes")
        private static final AtomicIntegerFieldUpdater<Exchange> PHASE =
                AtomicIntegerFieldUpdater.newUpdater(Exchange.class, "phase");

        private final StoreCall<R, T> call;
        /** Cleared after its signal or a cancel, because Lettuce may keep a withdrawn command until it reconnects. */
        private @Nullable CoreSubscriber<? super Answer<T>> actual;
        private @Nullable Supplier<TraceContext> trace;
        private volatile int phase = CREATED;
        /** The latest one. It is set before the phase is checked, so a timeout or a cancel cannot miss it. */
        private volatile @Nullable StoreCommand<R> command;
        /** Whether an earlier command of this call may have run, whatever the answer to the last one. */
        private volatile boolean earlierMayHaveRun;
        private @Nullable Aftermath<T> aftermath;
        /** The last BUSY or Cluster error that has delayed the request, for the message of a timeout. */
        private volatile @Nullable String lastError;
        private volatile @Nullable AttemptsInOutage listedIn;

        Exchange(StoreCall<R, T> call, CoreSubscriber<? super Answer<T>> actual) {
            this.call = call;
            this.actual = actual;
        }

        @Override
        public void request(long n) {
            CoreSubscriber<? super Answer<T>> subscriber = actual; // a cancel on another thread clears it
            if (Operators.validate(n) && PHASE.compareAndSet(this, CREATED, SENT)) {
                PrimaryConnection to = server();
                trace = to.outbox().trace(Objects.requireNonNull(subscriber).currentContext());
                StoreCommand<R> first = call.request.command(this);
                if (to.session().tryClaimSendingScriptSource(first)) { // an earlier call has learned that too late
                    first = Objects.requireNonNullElse(call.request.reworded(first, "NOSCRIPT", this), first);
                }
                command = first; // before the timer, which may fire at once and must find it
                if (phase == SENT) { // else that cancel may have found nothing to withdraw
                    to.timeouts().set(this, call.timeout);
                    to.send(first);
                    if (call.purpose == Purpose.ACQUISITION && !to.isConnected()) {
                        listIn(to.attemptsInOutage());
                    }
                }
            }
        }

        private void listIn(AttemptsInOutage attempts) {
            listedIn = attempts;
            attempts.add(this);
            if (phase != SENT) { // The call may have ended before it was listed.
                unlist();
            }
        }

        private void unlist() {
            AttemptsInOutage attempts = listedIn;
            if (attempts != null) {
                attempts.remove(this);
            }
        }

        @Override
        public void timeOutIfUnwritten() {
            if (!mayHaveRun(Objects.requireNonNull(command, "set before it is listed"), null)) {
                due();
            }
        }

        @Override
        public void cancel() {
            if (PHASE.getAndSet(this, OVER) == SENT) {
                actual = null;
                unset();
                unlist();
                StoreCommand<R> current = command;
                if (current != null) {
                    current.withdraw();
                }
            }
        }

        @Override
        public @Nullable TraceContext trace() {
            return trace == null ? null : trace.get();
        }

        @Override
        public Purpose purpose() {
            return call.purpose;
        }

        /** A subscriber's {@code Error} must not reach Lettuce, which would take it for a failure to read. */
        @Override
        public void onReply(StoreCommand<R> replied) {
            Steps.run(() -> handleReply(replied));
        }

        @Override
        public void onFailure(StoreCommand<R> failed, Throwable failure) {
            Steps.run(() -> handleFailure(failed, failure));
        }

        private void handleReply(StoreCommand<R> replied) {
            PrimaryConnection from = PrimaryConnection.of(replied);
            if (Outbox.of(replied).leaveIfOutOfStep()) {
                if (replied == command) { // else decoding this reply has failed, and a copy is under way
                    handleFailure(replied, from.notConnected());
                }
                return;
            }
            String error = replied.whyNoAnswer();
            if (error == null || !RedisErrorKind.of(error).isServerNotWritable()) {
                from.answered(replied);
            }
            boolean scriptMissing = error != null && RedisErrorKind.of(error) == RedisErrorKind.NO_SCRIPT;
            if (scriptMissing) {
                from.detector().onScriptMissing(replied.script());
            }
            if (error == null && call.purpose.mayGiveKeyToNewHolder() && holdsBackReply(replied, from)) {
                return;
            }
            if (resends(replied, error, null)) {
                return;
            }
            if (scriptMissing) {
                from.session().rememberScriptIsMissing(replied);
            }
            deliver(replied, error, from);
        }

        private void deliver(StoreCommand<R> replied, @Nullable String error, PrimaryConnection from) {
            T reply;
            try {
                reply = error != null ? null
                        : call.parser.apply(Objects.requireNonNull(replied.get(), "Redis answered a script with nil"));
            } catch (RuntimeException impossible) {
                leaveConnectionAndFail(replied, impossible);
                return;
            }
            Answer<T> answer = reply == null ? null : new Answer<>(reply, mayHaveRunBefore(replied),
                    from.sessionOf(replied));
            CoreSubscriber<? super Answer<T>> subscriber = end();
            if (subscriber == null) {
                aftermath().replied(answer);
            } else if (answer != null) {
                subscriber.onNext(answer);
                subscriber.onComplete();
            } else if (error != null) {
                boolean mayHaveRun = mayHaveRun(replied, error);
                subscriber.onError(StoreFailure.of("Redis answered with an error: " + ErrorHint.appendTo(error)
                        + (mayHaveRun ? ". The command may have run" : ""), RedisErrorKind.toException(error),
                        mayHaveRun));
            }
        }

        /**
         * Returns true if the acquisition has run before its server could be trusted, so that its reply must not count.
         * It is repeated, as a script if only that can reveal a restart. A repeated take would find its own value and
         * fail, so its reply is delayed instead.
         */
        private boolean holdsBackReply(StoreCommand<R> replied, PrimaryConnection from) {
            if (call.purpose == Purpose.TAKE) {
                from.detector().onAcquisitionAnswered(replied.script());
                return delaysReply(replied, from);
            }
            StoreCommand<R> again = from.holdsBack(replied) ? call.request.command(this)
                    : replied.script().isEmpty() && from.detector().awaitsScript() ? call.request.asScript(this) : null;
            if (again == null) {
                from.detector().onAcquisitionAnswered(replied.script());
                return false;
            }
            if (phase != SENT || !sendInstead(replied, null, new Resend<>(again.like(replied), from::send))) {
                aftermath().replied(null);
            }
            return true;
        }

        private boolean delaysReply(StoreCommand<R> replied, PrimaryConnection from) {
            if (!from.holdsBack(replied)) {
                return false;
            }
            unset();
            if (phase == SENT) {
                from.timeouts().set(this, call.timeout.plus(HoldBack.DURATION));
            }
            return from.holdBack().tryDelay(() -> Steps.run(() -> deliver(replied, null, from)));
        }

        private void handleFailure(StoreCommand<R> failed, Throwable failure) {
            if (isReplyOfWrongType(failure) && failed.timesWritten() > 0 && !Outbox.of(failed).leaveIfOutOfStep()) {
                leaveConnectionAndFail(failed, failure);
            } else if (failure == HoldBack.REJECTION || !resends(failed, null, failure)) {
                fail(failed, failure);
            }
        }

        /** An output throws one of these exceptions for such a reply. */
        private static boolean isReplyOfWrongType(Throwable failure) {
            return failure instanceof UnsupportedOperationException || failure instanceof NumberFormatException;
        }

        /** The request is not sent again: a server that always answers it so would get connections without end. */
        private void leaveConnectionAndFail(StoreCommand<R> misanswered, Throwable why) {
            Outbox shifted = Outbox.of(misanswered);
            shifted.markOutOfStep(new IllegalStateException(misanswered.getType() + " got an impossible reply", why));
            shifted.leaveIfOutOfStep();
            fail(misanswered, why);
        }

        private void fail(StoreCommand<R> failed, Throwable failure) {
            // After the client's own timeout, the reply may still come.
            boolean timeout = failure instanceof RedisCommandTimeoutException;
            CoreSubscriber<? super Answer<T>> subscriber = end();
            if (subscriber == null) {
                aftermath().over.tryEmitEmpty();
                if (!timeout) {
                    aftermath().late.tryEmitEmpty();
                }
                return;
            }
            boolean mayHaveRun = mayHaveRun(failed, null);
            String message = (mayHaveRun ? "No reply, and the command may have run: " : "The command was not sent: ")
                    + serverOf(failed).explain(failure);
            subscriber.onError(!timeout ? StoreFailure.of(message, failure, mayHaveRun)
                    : StoreFailure.timedOut(message, failure, mayHaveRun,
                            mayHaveRun ? Mono.empty() : Mono.never(), aftermath().late.asMono()));
        }

        /**
         * Whether the request may have had an effect.
         *
         * @param error in the reply to the latest command; {@code null} if it has no reply, or one without an error
         */
        private boolean mayHaveRun(StoreCommand<R> latest, @Nullable String error) {
            boolean lastWriteRuledOut = error != null && latest.isWhole() && !latest.isInDoubt();
            return mayHaveRunBefore(latest) || latest.timesWritten() > 0 && !lastWriteRuledOut;
        }

        /** The same for all writes but the last, about which no reply says anything. */
        private boolean mayHaveRunBefore(StoreCommand<R> latest) {
            return earlierMayHaveRun || latest.timesWritten() > 1;
        }

        /** Sends another command if there is a cause and the subscriber still waits. Returns whether it did. */
        private boolean resends(StoreCommand<R> last, @Nullable String error, @Nullable Throwable failure) {
            Resend<R> next = phase == SENT ? resendAfter(last, error, failure) : null;
            return next != null && sendInstead(last, error, next);
        }

        private boolean sendInstead(StoreCommand<R> last, @Nullable String error, Resend<R> next) {
            earlierMayHaveRun = mayHaveRun(last, error);
            command = next.command;
            if (phase != SENT && next.command.withdraw()) {
                return false; // the timeout or a cancel came in between, and may have seen only the last command
            }
            next.route.accept(next.command);
            return true;
        }

        /** What to send after a reply, with or without an error, or a failure; {@code null} if that is the outcome. */
        private @Nullable Resend<R> resendAfter(StoreCommand<R> last, @Nullable String error,
                @Nullable Throwable failure) {
            if (failure != null) {
                // 1. The connection broke or was replaced. A copy waits for the next one.
                boolean gone = failure instanceof IOException || !last.isIn(serverOf(last).outbox());
                return gone ? copy(last, again -> serverOf(last).broken(last, again)) : null;
            }
            PrimaryConnection from = PrimaryConnection.of(last);
            if (!last.isWhole()) {
                // 2. A reconnect came between the two parts of the command, so their replies may not fit together.
                return copy(last, from::send);
            }
            if (error == null) {
                return null;
            }
            RedisErrorKind kind = RedisErrorKind.of(error);
            if (kind.isServerNotWritable()) {
                // 3. The server accepts no writes, as a replica does. A copy waits for one that does.
                return copy(last, again -> serverOf(last).refused(last, again, error));
            }
            StoreCommand<R> reworded = call.request.reworded(last, error, this);
            if (reworded != null) {
                // 4. The request has another form for this error, such as EVAL after NOSCRIPT.
                from.session().fallBackToScriptIfUnsupported(last, kind);
                return new Resend<>(reworded.like(last), from::send);
            }
            lastError = Objects.requireNonNullElse(last.askingRefusal(), error);
            if (kind == RedisErrorKind.BUSY) {
                // 5. Another client's script is running. A copy follows after a pause.
                return copy(last, again -> TimeSource.SYSTEM.schedule(() -> serverOf(last).send(again), BUSY_PAUSE));
            }
            // 6. A Cluster has the key elsewhere. This is no copy, because only the router knows if it needs ASKING.
            Consumer<StoreCommand<?>> redirection = call.router.redirection(call.request.key(), from, last, error);
            return redirection == null ? null : new Resend<>(call.request.command(this), redirection);
        }

        private Resend<R> copy(StoreCommand<R> of, Consumer<StoreCommand<R>> route) {
            return new Resend<>(call.request.command(this).like(of), route);
        }

        /** Where a copy goes: to the server that has the key now, unless a Cluster has redirected it with ASK. */
        private PrimaryConnection serverOf(StoreCommand<R> sent) {
            return sent.asksFirst() ? PrimaryConnection.of(sent) : server();
        }

        /** The server that has the key, as far as is known. */
        private PrimaryConnection server() {
            return call.router.to(call.request.key());
        }

        @Override
        protected void due() {
            CoreSubscriber<? super Answer<T>> subscriber = end();
            if (subscriber == null) {
                return;
            }
            StoreCommand<R> latest = Objects.requireNonNull(command, "set before the timer");
            latest.withdraw();
            if (earlierMayHaveRun && latest.timesWritten() == 0) {
                aftermath().over.tryEmitEmpty(); // only earlier commands may have run, and those are over
            }
            Mono<Void> over = aftermath().over.asMono();
            Mono<Answer<T>> late = aftermath().late.asMono();
            String within = " within " + call.timeout.toMillis() + " ms";
            if (!mayHaveRun(latest, null)) {
                String why = lastError == null ? server().obstacle() : "Redis answered " + lastError;
                subscriber.onError(StoreFailure.timedOut("the command was not sent" + within + ": " + why, null, false,
                        over, late).loggedIf(lastError == null && server().isObstacleLogged()));
            } else if (latest.isEventLoopBlocked()) {
                subscriber.onError(StoreFailure.stranded(EventLoopWatchdog.BLOCKED_MESSAGE + ", so no reply was read"
                        + within
                        + "; the command may have run", over, late));
            } else {
                subscriber.onError(StoreFailure.timedOut("Redis did not answer" + within + "; the command may have run",
                        null, true, over, late));
            }
        }

        /** Ends the call and returns the subscriber to signal, or {@code null} if it has ended already. */
        private @Nullable CoreSubscriber<? super Answer<T>> end() {
            if (!PHASE.compareAndSet(this, SENT, OVER)) {
                return null;
            }
            unset();
            unlist();
            CoreSubscriber<? super Answer<T>> subscriber = actual;
            actual = null;
            return subscriber;
        }

        /** Created by what comes first: the timeout, the client's own timeout, or the end of the command. */
        private synchronized Aftermath<T> aftermath() {
            if (aftermath == null) {
                aftermath = new Aftermath<>();
            }
            return aftermath;
        }
    }
}
