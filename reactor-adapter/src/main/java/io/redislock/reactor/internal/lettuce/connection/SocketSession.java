package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.RedisCommandExecutionException;
import io.lettuce.core.RedisConnectionException;
import io.lettuce.core.protocol.CommandType;
import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockScript;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.reactor.internal.lettuce.command.ConditionalDeleteCommand;
import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import io.redislock.reactor.internal.lettuce.command.StoreCommand.Purpose;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.lettuce.connection.StoreCall.Router;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.time.FailedFeatureRetryBackoff;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.ContextView;

/**
 * A session of a {@link PrimaryConnection}. All its replies come from one server process, in the order in which the
 * commands ran. A reconnect starts a new session, because it may reach another server.
 *
 * <p>Each session finds out anew which commands its server supports. It acquires and releases locks with Lua scripts at
 * first, and switches to far cheaper commands, such as {@code SET NX GET} and DELEX, where it can.
 */
public final class SocketSession implements Answer.Origin {

    private enum AcquireMode {
        /**
         * The script is used until it has worked once, which proves that the server runs scripts. A release may need
         * one, so without that proof, the process could acquire a lock that it cannot release.
         */
        SCRIPT_UNTIL_VERIFIED,
        PLAIN_COMMANDS,
        /** The server has rejected {@code SET NX GET}, as Redis before 7.0 does. */
        SCRIPT_ONLY
    }

    private final Outbox outbox;
    private final Sinks.Empty<Void> ended = Sinks.empty();
    /** An unknown command is removed for good, because a server gains no commands during a session. */
    private final List<ConditionalDeleteCommand> deleteCommandCandidates =
            new CopyOnWriteArrayList<>(ConditionalDeleteCommand.values());
    private final FailedFeatureRetryBackoff probePause = new FailedFeatureRetryBackoff(TimeSource.SYSTEM,
            Duration.ofSeconds(1));
    /**
     * The scripts whose next call must use EVAL. A {@code StoreCall} normally follows NOSCRIPT with EVAL itself, but
     * not after its timeout. Without this set, a server that always replies late would never get the script.
     */
    private final Set<String> missingScripts = ConcurrentHashMap.newKeySet();
    private volatile @Nullable ConditionalDeleteCommand deleteCommand;
    private volatile AcquireMode acquireMode = AcquireMode.SCRIPT_UNTIL_VERIFIED;

    SocketSession(Outbox outbox) {
        this.outbox = outbox;
    }

    public PrimaryConnection server() {
        return outbox.primary();
    }

    /** Completes when the socket is broken, replaced or closed. */
    public Mono<Void> whenEnded() {
        return ended.asMono();
    }

    void signalEnded() {
        ended.tryEmitEmpty();
    }

    Outbox outbox() {
        return outbox;
    }

    /** Runs a task after the replies that are being read, or at once on this thread if no event loop is available. */
    public void executeOnEventLoop(Runnable task) {
        outbox.executeOnEventLoop(task);
    }

    /** Sends an attempt for an exclusive lock. */
    public Mono<Answer<AcquireReply>> acquireLock(Router router, String key, String token, String expiryMillis,
            Duration timeout) {
        AcquireMode mode = acquireMode;
        StoreRequest<Long> request = mode == AcquireMode.PLAIN_COMMANDS ? StoreRequest.acquire(key, token, expiryMillis)
                : StoreRequest.script(LockScript.ACQUIRE, key, token, expiryMillis);
        Mono<Answer<AcquireReply>> call =
                new StoreCall<>(router, request, AcquireReply::parse, timeout).as(Purpose.ACQUISITION);
        return mode != AcquireMode.SCRIPT_UNTIL_VERIFIED ? call
                : call.doOnNext(scriptsRun -> server().session().acquireMode = AcquireMode.PLAIN_COMMANDS);
    }

    /**
     * Releases an exclusive lock, with the script until DELEX or DELIFEQ is known to work. Some releases also probe
     * those commands with a value that no lock has, so that they delete nothing.
     */
    public Mono<Answer<OwnedReply>> releaseLock(Router router, String key, String value, Duration timeout) {
        ConditionalDeleteCommand command = deleteCommand;
        Mono<Answer<OwnedReply>> release = new StoreCall<>(router, command != null
                ? command.createReleaseRequest(key, value)
                : StoreRequest.script(LockScript.RELEASE, key, value), OwnedReply::parse, timeout);
        return !shouldProbeDeleteCommands() ? release : Mono.deferContextual(caller -> {
            if (shouldProbeDeleteCommands()) {
                // The probe counts as failed in advance. Otherwise every release would start another one until the
                // reply arrives.
                probePause.onFailure();
                deleteCommandCandidates.forEach(candidate -> probeDeleteCommand(candidate, key, timeout, caller));
            }
            return release;
        });
    }

    /**
     * A server without tracking is never probed, because it may be a proxy, and some proxies close the connection on an
     * unknown command.
     */
    private boolean shouldProbeDeleteCommands() {
        return deleteCommand == null && !deleteCommandCandidates.isEmpty() && server().isWatched()
                && !probePause.isPaused();
    }

    private void probeDeleteCommand(ConditionalDeleteCommand candidate, String key, Duration timeout,
            ContextView caller) {
        new StoreCall<>(anyKey -> server(), candidate.createProbeRequest(key), deleted -> deleted, timeout)
                .contextWrite(caller)
                .subscribe(works -> {
                    deleteCommand = candidate;
                    probePause.onSuccess();
                }, failure -> {
                    if (failure.getCause() != null
                            && RedisErrorKind.of(failure.getCause()) == RedisErrorKind.UNSUPPORTED) {
                        deleteCommandCandidates.remove(candidate);
                    }
                });
    }

    void rememberScriptIsMissing(StoreCommand<?> late) {
        missingScripts.add(late.script());
    }

    /** Only one caller gets true for each time that the script was found missing, and must then send its source. */
    boolean tryClaimSendingScriptSource(StoreCommand<?> next) {
        return !missingScripts.isEmpty() && missingScripts.remove(next.script());
    }

    /** Chooses the form of later commands. The caller resends the rejected one. */
    void fallBackToScriptIfUnsupported(StoreCommand<?> rejected, RedisErrorKind error) {
        if (rejected.getType() == CommandType.SET && error == RedisErrorKind.UNSUPPORTED) {
            acquireMode = AcquireMode.SCRIPT_ONLY;
        } else if (rejected.getType() instanceof ConditionalDeleteCommand && error.isUnsupportedOrDenied()) {
            probePause.onFailure();
            deleteCommand = null;
        }
    }

    /**
     * Sends a command at once, and completes only if the command has succeeded on this session's socket. Fails if the
     * reply comes on another socket or is an error, including a Cluster redirect.
     *
     * @param needsAsking whether to send ASKING first, see {@link StoreCommand#askFirst}
     */
    public <R> Mono<Void> sendWithinSession(StoreRequest<R> request, boolean needsAsking) {
        Sinks.Empty<Void> outcome = Sinks.empty();
        StoreCommand<R> command = request.command(new StoreCommand.Listener<>() {
            @Override
            public void onReply(StoreCommand<R> replied) {
                if (Outbox.of(replied).leaveIfOutOfStep() || server().sessionOf(replied) != SocketSession.this) {
                    outcome.tryEmitError(new RedisConnectionException("the connection was replaced"));
                } else if (replied.getOutput().hasError()) {
                    String error = replied.getOutput().getError();
                    if (RedisErrorKind.of(error).isServerNotWritable()) {
                        // refused() starts the search for the new primary, and takes a command to send there. It gets a
                        // withdrawn one, because the caller needs its command to run on this server.
                        StoreCommand<R> noCopy = request.command(this);
                        noCopy.withdraw();
                        server().refused(replied, noCopy, error);
                    }
                    outcome.tryEmitError(new RedisCommandExecutionException(error));
                } else {
                    server().answered(replied);
                    outcome.tryEmitEmpty();
                }
            }

            @Override
            public void onFailure(StoreCommand<R> failed, Throwable failure) {
                outcome.tryEmitError(failure);
            }
        });
        if (needsAsking) {
            command.askFirst();
        }
        server().send(command);
        return outcome.asMono();
    }
}
