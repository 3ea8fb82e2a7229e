package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisCommandTimeoutException;
import io.lettuce.core.RedisException;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.protocol.RedisCommand;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.tracing.Tracing;
import io.netty.buffer.Unpooled;
import io.netty.util.concurrent.ImmediateEventExecutor;
import io.redislock.internal.protocol.LockScript;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.Deadline;
import io.redislock.testsupport.Await;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.reactivestreams.Subscription;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/**
 * When a call is sent again, and whether it may have run. The test plays Lettuce and the server, and ends the timeout
 * itself, so each order of events is exact.
 */
class StoreCallTest {

    private static final String READ_ONLY = "READONLY You can't write against a read only replica.";
    private static final String NO_SCRIPT = "NOSCRIPT No matching script.";
    private static final String BUSY = "BUSY Redis is busy running a script.";
    private static final String MOVED = "MOVED 1 other:6379";
    private static final String ASK = "ASK 1 other:6379";
    private static final String WRONG_TYPE = "WRONGTYPE Operation against a key holding the wrong kind of value";
    private static final String UNKNOWN = "ERR the proxy has given up";
    private static final StoreRequest<Long> SCRIPT = StoreRequest.script(LockScript.RELEASE, "key", "owner");
    private static final StoreRequest<Long> SET_AND_PTTL = StoreRequest.acquire("key", "owner", "1000");

    /** The causes of a resend, and whether the command that meets one may have run if it was written once. */
    private enum Cause {
        BROKEN_BEFORE_THE_WRITE(false), BROKEN(true), REPLACED(true), TORN(true), REFUSED(false), REWORDED(false),
        REWORDED_IN_DOUBT(true), SERVER_BUSY(false), REDIRECTED(false);

        private final boolean mayHaveRun;

        Cause(boolean mayHaveRun) {
            this.mayHaveRun = mayHaveRun;
        }
    }

    private final Server home = new Server();
    private final Server other = new Server();
    private final CompletableFuture<Subscription> subscription = new CompletableFuture<>();
    private CompletableFuture<Answer<Long>> outcome = new CompletableFuture<>();

    @AfterEach
    void close() {
        subscription.thenAccept(Subscription::cancel);
        home.primary.close().block(Await.PATIENCE);
        other.primary.close().block(Await.PATIENCE);
    }

    @Test
    void replyIsTheAnswerOfItsSession() {
        call(SCRIPT).write().reply(1);

        assertThat(answer()).isEqualTo(new Answer<>(1L, false, home.primary.session()));
    }

    @Test
    void commandThatLettuceWroteTwiceCountsAsResent() {
        call(SCRIPT).write().write().reply(1);

        assertThat(answer().resent()).isTrue();
    }

    @ParameterizedTest
    @CsvSource({WRONG_TYPE + ",1,false", WRONG_TYPE + ",2,true", UNKNOWN + ",1,true"})
    void errorRulesOutOnlyTheWriteThatItAnswersAndOnlyIfItIsKnown(String error, int writes, boolean mayHaveRun) {
        SentCommand sent = call(SCRIPT).write();
        (writes == 2 ? sent.write() : sent).error(error);

        assertThat(failure().outcomeUnknown()).isEqualTo(mayHaveRun);
        assertThat(failure()).hasMessageStartingWith("Redis answered with an error: " + error);
        assertThat(home.sent).isEmpty();
    }

    @Test
    void nilMayHaveRun() {
        call(SCRIPT).write().command.complete();

        assertThat(failure().outcomeUnknown()).isTrue();
    }

    @Test
    void replyThatCannotBeParsedMayHaveRun() {
        call(SCRIPT, reply -> {
            throw new IllegalStateException("unexpected");
        }).write().reply(1);

        assertThat(failure().outcomeUnknown()).isTrue();
        assertThat(failure()).hasMessage("No reply, and the command may have run: unexpected");
    }

    @ParameterizedTest
    @CsvSource({"false,The command was not sent: no", "true,'No reply, and the command may have run: no'"})
    void otherFailureOfTheClientIsFinal(boolean written, String message) {
        SentCommand sent = call(SCRIPT);
        (written ? sent.write() : sent).fail(new RedisException("no"));

        assertThat(failure()).hasMessage(message);
        assertThat(failure().outcomeUnknown()).isEqualTo(written);
        assertThat(failure().isTimeout()).isFalse();
    }

    // ---- resends ---------------------------------------------------------------------------------------------------

    @ParameterizedTest
    @EnumSource
    void answerAfterAResendSaysWhetherTheFirstCommandMayHaveRun(Cause cause) {
        resentAfter(cause, UnaryOperator.identity()).write().reply(1);

        assertThat(answer().resent()).isEqualTo(cause.mayHaveRun);
    }

    @ParameterizedTest
    @EnumSource
    void errorAfterAResendSaysTheSame(Cause cause) {
        resentAfter(cause, UnaryOperator.identity()).write().error(WRONG_TYPE);

        assertThat(failure().outcomeUnknown()).isEqualTo(cause.mayHaveRun);
    }

    @ParameterizedTest
    @EnumSource
    void failureOfAnUnwrittenResendSaysTheSame(Cause cause) {
        resentAfter(cause, UnaryOperator.identity()).fail(new RedisException("no"));

        assertThat(failure().outcomeUnknown()).isEqualTo(cause.mayHaveRun);
    }

    @ParameterizedTest
    @EnumSource
    void timeoutOfAnUnwrittenResendSaysTheSameAndWithdrawsIt(Cause cause) {
        SentCommand again = resentAfter(cause, UnaryOperator.identity());
        StoreFailure timeout = timeOut();

        assertThat(timeout.outcomeUnknown()).isEqualTo(cause.mayHaveRun);
        assertThat(timeout.over().toFuture().isDone()).isEqualTo(cause.mayHaveRun);
        assertThat(again.command.isCancelled()).isTrue();
    }

    @ParameterizedTest
    @EnumSource
    void earlierWriteByLettuceMayHaveRunWhateverTheCause(Cause cause) {
        resentAfter(cause, SentCommand::write).write().reply(1);

        assertThat(answer().resent()).isTrue();
    }

    @Test
    void unknownOutcomeOutlastsALaterResendWithAKnownOne() {
        resentAfter(Cause.BROKEN, UnaryOperator.identity()).write().error(NO_SCRIPT);
        home.next("EVAL").write().reply(1);

        assertThat(answer().resent()).isTrue();
    }

    @Test
    void inconclusiveReplyIsRewordedAndHasNotRun() {
        SentCommand set = call(SET_AND_PTTL).write();
        set.command.getOutput().set(StandardCharsets.UTF_8.encode("another owner"));
        set.command.complete();
        Objects.requireNonNull(set.pttl).error(MOVED);
        home.next("EVALSHA").write().reply(1);

        assertThat(answer().resent()).isFalse();
    }

    @Test
    void errorInATornReplyRulesOutNothing() {
        SentCommand set = call(SET_AND_PTTL).write();
        Objects.requireNonNull(set.pttl).write();
        set.error(WRONG_TYPE);
        home.next("SET").write().reply(1);

        assertThat(answer().resent()).isTrue();
    }

    @ParameterizedTest
    @CsvSource({BUSY + ",EVALSHA", NO_SCRIPT + ",EVAL"})
    void commandForAnImportingNodeStaysThereAndAsksAgain(String error, String type) {
        call(SCRIPT).write().error(ASK);
        other.next("ASKING");
        other.next("EVALSHA").write().error(error);

        other.next("ASKING");
        other.next(type);
        assertThat(home.sent).isEmpty();
    }

    @ParameterizedTest
    @EnumSource(names = {"SERVER_BUSY", "REDIRECTED"})
    void timeoutNamesTheErrorThatDelayedTheCommand(Cause cause) {
        resentAfter(cause, UnaryOperator.identity());

        assertThat(timeOut()).hasMessageEndingWith("Redis answered " + (cause == Cause.REDIRECTED ? MOVED : BUSY));
    }

    @Test
    void timeoutNamesTheRejectionThatParkedTheCommand() {
        call(SCRIPT).write().error(READ_ONLY);

        assertThat(timeOut()).hasMessageContaining("not sent").hasMessageContaining("refuses writes: " + READ_ONLY);
        home.replace();
        assertThat(home.sent).isEmpty();
    }

    // ---- timeouts and cancels --------------------------------------------------------------------------------------

    @Test
    void timeoutWithdrawsAnUnwrittenCommand() {
        SentCommand sent = call(SCRIPT);

        assertThat(timeOut().outcomeUnknown()).isFalse();
        assertThat(sent.command.isCancelled()).isTrue();
        assertThat(failure().over().toFuture()).isNotDone();
    }

    @Test
    void commandThatLettuceEncodesDespiteItsWithdrawalHasNoEffect() {
        SentCommand sent = call(SCRIPT);
        ((StoreCommand<?>) sent.command).onComplete((reply, failure) -> sent.write());

        assertThat(timeOut().outcomeUnknown()).isFalse();
        assertThat(failure().over().toFuture()).isNotDone();
    }

    @Test
    void writtenCommandIsObservedAfterItsTimeout() {
        SentCommand sent = call(SCRIPT).write();
        StoreFailure timeout = timeOut();
        assertThat(timeout.outcomeUnknown()).isTrue();
        assertThat(timeout.over().toFuture()).isNotDone();

        sent.reply(7);

        assertThat(timeout.over().toFuture()).isCompleted();
        assertThat(timeout.lateReply().map(late -> (Long) late.reply()).toFuture()).isCompletedWithValue(7L);
    }

    @ParameterizedTest
    @CsvSource(value = {READ_ONLY, NO_SCRIPT, BUSY, MOVED, "broken"}, quoteCharacter = '"')
    void nothingIsSentAgainAfterTheTimeout(String end) {
        SentCommand sent = call(SCRIPT).write();
        StoreFailure timeout = timeOut();

        if (end.equals("broken")) {
            sent.fail(new IOException(end));
        } else {
            sent.error(end);
        }
        home.replace();

        assertThat(timeout.over().toFuture()).isCompleted();
        assertThat(timeout.lateReply().toFuture()).isCompletedWithValue(null);
        assertThat(home.sent).isEmpty();
        assertThat(other.sent).isEmpty();
    }

    @Test
    void nextCallBringsTheScriptThatALateReplyReportedMissing() {
        SentCommand sent = call(SCRIPT).write();
        timeOut();
        sent.error(NO_SCRIPT);

        assertThat(call(SCRIPT).command.getType()).hasToString("EVAL");
        assertThat(call(SCRIPT).command.getType()).hasToString("EVALSHA");
    }

    @Test
    void timeoutOfTheClientWithdrawsAnUnwrittenCommand() {
        SentCommand sent = call(SCRIPT);
        sent.fail(new RedisCommandTimeoutException("late"));

        sent.write().complete();

        assertThat(failure().isTimeout()).isTrue();
        assertThat(failure().outcomeUnknown()).isFalse();
        assertThat(failure().over().toFuture()).isNotDone();
        assertThat(((StoreCommand<?>) sent.command).timesWritten()).isZero();
    }

    @Test
    void replyIsStillAwaitedAfterTheTimeoutOfTheClient() {
        SentCommand sent = call(SCRIPT).write();
        sent.fail(new RedisCommandTimeoutException("late"));
        StoreFailure timeout = failure();
        assertThat(timeout.isTimeout()).isTrue();
        assertThat(timeout.outcomeUnknown()).isTrue();
        assertThat(timeout.over().toFuture()).isCompleted();

        sent.reply(7);

        assertThat(timeout.lateReply().map(late -> (Long) late.reply()).toFuture()).isCompletedWithValue(7L);
    }

    @Test
    void timeoutOfTheClientAfterOursEndsTheCommandButNotTheWaitForItsReply() {
        SentCommand sent = call(SCRIPT).write();
        StoreFailure timeout = timeOut();

        sent.fail(new RedisCommandTimeoutException("late"));

        assertThat(timeout.over().toFuture()).isCompleted();
        assertThat(timeout.lateReply().toFuture()).isNotDone();
    }

    @Test
    void cancelWithdrawsTheLatestCommand() {
        SentCommand again = resentAfter(Cause.REWORDED, UnaryOperator.identity());

        subscription.join().cancel();

        assertThat(again.command.isCancelled()).isTrue();
        assertThat(outcome).isNotDone();
    }

    @Test
    void nothingIsSentAgainAfterACancel() {
        SentCommand sent = call(SCRIPT).write();
        subscription.join().cancel();

        sent.error(NO_SCRIPT);

        assertThat(home.sent).isEmpty();
        assertThat(outcome).isNotDone();
    }

    /** Starts a call, lets its first command meet the cause, and returns the second one, which is not yet written. */
    private SentCommand resentAfter(Cause cause, UnaryOperator<SentCommand> before) {
        boolean plain = cause == Cause.TORN || cause == Cause.REWORDED_IN_DOUBT;
        SentCommand first = before.apply(call(plain ? SET_AND_PTTL : SCRIPT));
        if (cause != Cause.BROKEN_BEFORE_THE_WRITE) {
            first.write();
        }
        return switch (cause) {
            case BROKEN_BEFORE_THE_WRITE, BROKEN -> {
                first.fail(new IOException("reset"));
                yield onTheNextConnection();
            }
            case REPLACED -> {
                home.replace();
                first.command.cancel();
                yield home.next("EVALSHA");
            }
            case TORN -> {
                Objects.requireNonNull(first.pttl).write();
                first.reply(1);
                yield home.next("SET");
            }
            case REFUSED -> {
                first.error(READ_ONLY);
                yield onTheNextConnection();
            }
            case REWORDED -> first.error(NO_SCRIPT).then(home, "EVAL");
            case REWORDED_IN_DOUBT -> first.error(UNKNOWN).then(home, "EVALSHA");
            case SERVER_BUSY -> first.error(BUSY).then(home, "EVALSHA");
            case REDIRECTED -> first.error(MOVED).then(other, "EVALSHA");
        };
    }

    private SentCommand onTheNextConnection() {
        assertThat(home.sent).isEmpty();
        home.replace();
        return home.next("EVALSHA");
    }

    private SentCommand call(StoreRequest<Long> request) {
        return call(request, reply -> reply);
    }

    private SentCommand call(StoreRequest<Long> request, Function<Long, Long> parser) {
        outcome = new StoreCall<>(new Cluster(), request, parser, Duration.ofHours(1))
                .doOnSubscribe(subscription::complete).toFuture();
        return home.next("");
    }

    private StoreFailure timeOut() {
        Deadline deadline = (Deadline) subscription.join();
        deadline.unset();
        home.primary.timeouts().set(deadline, Duration.ZERO);
        Await.until("the call has timed out", outcome::isDone);
        assertThat(failure().isTimeout()).isTrue();
        return failure();
    }

    private Answer<Long> answer() {
        assertThat(outcome).isCompleted();
        return outcome.join();
    }

    private StoreFailure failure() {
        assertThat(outcome).isCompletedExceptionally();
        return (StoreFailure) outcome.handle((answer, failure) -> failure).join();
    }

    private final class Cluster implements StoreCall.Router {

        private volatile Server owner = home;

        @Override
        public PrimaryConnection to(String key) {
            return owner.primary;
        }

        @Override
        public @Nullable Consumer<StoreCommand<?>> redirection(String key, PrimaryConnection from,
                StoreCommand<?> refused, String error) {
            return !error.equals(MOVED) && !error.equals(ASK) ? null : again -> {
                if (error.equals(ASK)) {
                    again.askFirst();
                } else {
                    owner = other;
                }
                other.primary.send(again);
            };
        }
    }

    /** A command that Lettuce was given, with the PTTL that follows a SET. */
    private record SentCommand(RedisCommand<?, ?, ?> command, @Nullable SentCommand pttl) {

        SentCommand write() {
            command.encode(Unpooled.buffer());
            if (pttl != null) {
                pttl.write();
            }
            return this;
        }

        void reply(long value) {
            (pttl == null ? command : pttl.command).getOutput().set(value);
            complete();
        }

        SentCommand error(String error) {
            command.getOutput().setError(error);
            complete();
            return this;
        }

        private void complete() {
            command.complete();
            if (pttl != null) {
                pttl.complete();
            }
        }

        void fail(Throwable failure) {
            command.completeExceptionally(failure);
        }

        SentCommand then(Server server, String type) {
            return server.next(type);
        }
    }

    /** Its connections only collect the commands that they are given. */
    private static final class Server {

        private final Queue<RedisCommand<?, ?, ?>> sent = new ConcurrentLinkedQueue<>();
        private final PrimaryConnection primary = TestConnections.toPrimary(connection(), Mono.never()).server();

        void replace() {
            primary.replace(primary.connection(), connection());
        }

        /** @param type of the expected command; empty for any */
        SentCommand next(String type) {
            Await.until("a command is sent", () -> !sent.isEmpty());
            RedisCommand<?, ?, ?> command = sent.remove();
            String actual = command.getType().toString();
            assertThat(type).isIn("", actual);
            return new SentCommand(command, actual.equals("SET") ? next("PTTL") : null);
        }

        @SuppressWarnings("unchecked")
        private StatefulRedisConnection<String, String> connection() {
            ClientResources resources = stub(ClientResources.class,
                    Map.of("tracing", Tracing.disabled(), "eventExecutorGroup", ImmediateEventExecutor.INSTANCE));
            return stub(StatefulRedisConnection.class, Map.of("getOptions", ClientOptions.create(), "isOpen", true,
                    "getResources", resources, "getTimeout", Duration.ofMinutes(1),
                    "closeAsync", CompletableFuture.completedFuture(null)));
        }

        private <T> T stub(Class<T> type, Map<String, Object> results) {
            Class<?>[] types = {type};
            return type.cast(Proxy.newProxyInstance(type.getClassLoader(), types, (proxy, method, args) -> {
                if (method.getName().equals("dispatch")) {
                    (args[0] instanceof Collection<?> batch ? batch : List.of(args[0]))
                            .forEach(command -> sent.add((RedisCommand<?, ?, ?>) command));
                }
                return results.get(method.getName());
            }));
        }
    }
}
