package io.redislock.reactor.internal.store;

import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

/**
 * A command without a usable answer. Internal and stackless: callers of the library see a
 * {@link io.redislock.LockUnavailableException} made from it.
 */
public final class StoreFailure extends RuntimeException {

    private static final long serialVersionUID = 1L;

    private final boolean timeout;
    private final boolean outcomeUnknown;
    private final boolean stranded;
    private final boolean logged;
    private final transient Mono<Void> over;
    private final transient Mono<? extends Answer<?>> lateReply;

    private StoreFailure(String message, @Nullable Throwable cause, boolean timeout, boolean outcomeUnknown,
            Mono<Void> over, Mono<? extends Answer<?>> lateReply, boolean stranded, boolean logged) {
        super(message, cause, false, false);
        this.stranded = stranded;
        this.logged = logged;
        this.timeout = timeout;
        this.outcomeUnknown = outcomeUnknown;
        this.over = over;
        this.lateReply = lateReply;
    }

    /** The command certainly had no effect, and never will. */
    public static StoreFailure withoutEffect(String message, @Nullable Throwable cause) {
        return of(message, cause, false);
    }

    /** The command may have run, and is over for the client. A copy left on an old socket may still run. */
    public static StoreFailure outcomeUnknown(String message, @Nullable Throwable cause) {
        return of(message, cause, true);
    }

    /** {@link #outcomeUnknown(String, Throwable)} if the command may have run, else {@link #withoutEffect}. */
    public static StoreFailure of(String message, @Nullable Throwable cause, boolean mayHaveRun) {
        return new StoreFailure(message, cause, false, mayHaveRun, mayHaveRun ? Mono.empty() : Mono.never(),
                Mono.empty(), false, false);
    }

    /**
     * The time was up before the command was over.
     *
     * @param mayHaveRun whether it was written
     * @param over completes when the command is over, which must be told also when its connection is lost
     * @param lateReply emits the reply if it still comes, which may be after that
     */
    public static StoreFailure timedOut(String message, @Nullable Throwable cause, boolean mayHaveRun, Mono<Void> over,
            Mono<? extends Answer<?>> lateReply) {
        return new StoreFailure(message, cause, true, mayHaveRun, over, lateReply, false, false);
    }

    /** As {@link #timedOut}, for a written command whose reply cannot be read because its event loop is blocked. */
    public static StoreFailure stranded(String message, Mono<Void> over, Mono<? extends Answer<?>> lateReply) {
        return new StoreFailure(message, null, true, true, over, lateReply, true, true);
    }

    /** The same failure for one part of a command, whose late reply is picked from that of the whole. */
    public StoreFailure ofPart(Function<Answer<?>, Answer<?>> part) {
        return new StoreFailure(String.valueOf(getMessage()), getCause(), timeout, outcomeUnknown, over,
                lateReply.map(part), stranded, logged);
    }

    /** The same failure, marked if its cause has its own warning, as an unreachable server and a blocked loop do. */
    public StoreFailure loggedIf(boolean hasOwnWarning) {
        return new StoreFailure(String.valueOf(getMessage()), getCause(), timeout, outcomeUnknown, over, lateReply,
                stranded, hasOwnWarning);
    }

    /** Whether {@link OutageReporter} need not log it, see {@link #loggedIf}. */
    public boolean isLogged() {
        return logged;
    }

    /** Whether the time was up before there was an answer. */
    public boolean isTimeout() {
        return timeout;
    }

    /** Whether the command was written, and the time was up before its reply. */
    public boolean isUnanswered() {
        return timeout && outcomeUnknown;
    }

    /** Whether the delay is not the server's, so that further commands need not wait for this one to be over. */
    public boolean isStranded() {
        return stranded;
    }

    /** Whether the command may have run. */
    public boolean outcomeUnknown() {
        return outcomeUnknown;
    }

    /**
     * Completes when what the command may have left behind can be cleaned up: a clean-up sent earlier could overtake
     * it. Never completes when the command had no effect.
     */
    public Mono<Void> over() {
        return over;
    }

    /** Emits the reply if it still comes. Otherwise completes empty, or never. */
    public Mono<? extends Answer<?>> lateReply() {
        return lateReply;
    }
}
