package io.redislock.reactor.internal.lettuce.socket;

import io.lettuce.core.RedisBusyException;
import io.lettuce.core.RedisCommandExecutionException;
import io.lettuce.core.RedisCommandTimeoutException;
import io.lettuce.core.RedisConnectionException;
import io.netty.channel.ConnectTimeoutException;
import io.redislock.reactor.internal.lettuce.command.LettuceReactiveApiShim;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeoutException;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Classifies and describes failures to connect. Lettuce says only "Unable to connect", and the real reason may be in a
 * cause or in a suppressed exception.
 */
public final class ConnectFailures {

    /** Causes and suppressed exceptions may form a cycle. */
    private static final int MAX_DEPTH = 8;

    /** The connection factory is stopped, but may be restarted at any moment. */
    public static final class NoClientException extends RedisConnectionException {

        public NoClientException() {
            super("the connection factory is stopped");
        }
    }

    private static final class WrongVersionException extends IllegalStateException {

        WrongVersionException(String message, Throwable linkageError) {
            super(message, linkageError);
        }
    }

    private ConnectFailures() {
    }

    /** Some of the methods are first called after connecting, where a {@code LinkageError} would reach no caller. */
    public static void requireSupportedLettuce() {
        try {
            LettuceReactiveApiShim.verifyMethodsExist();
        } catch (LinkageError missing) {
            throw new WrongVersionException("This version of Lettuce is not supported: reactive-redis-lock needs "
                    + "Lettuce 6.6 to 7.x. The cause is " + missing, missing);
        }
    }

    /** Reactor throws linkage and VM errors instead of signalling them, so the subscriber would wait forever. */
    public static Exception toNonFatalException(Throwable failure) {
        Throwable linkage = findLinkageError(failure);
        if (linkage != null && !(failure instanceof WrongVersionException)) {
            return new WrongVersionException("Lettuce cannot connect: " + linkage + ". Check that its dependencies "
                    + "have the versions it needs. Lettuce 7 needs Netty 4.2; on Netty 4.1, use Lettuce 6.6", linkage);
        }
        return failure instanceof Exception plain ? plain : new IllegalStateException("Connecting has failed", failure);
    }

    private static @Nullable Throwable findLinkageError(Throwable failure) {
        return withCausesAndSuppressed(failure, MAX_DEPTH).filter(LinkageError.class::isInstance)
                .findFirst().orElse(null);
    }

    public static RedisConnectionException combine(List<Throwable> failures) {
        RedisConnectionException all = new RedisConnectionException(
                failures.stream().map(ConnectFailures::describe).distinct().collect(Collectors.joining("; ")));
        failures.forEach(all::addSuppressed);
        return all;
    }

    public static String describe(Throwable failure) {
        Throwable reason = reasonOf(failure);
        return describe(failure, reason);
    }

    public static String describe(Throwable failure, Throwable reason) {
        return messageOf(failure) + (messageOf(failure).contains(messageOf(reason)) ? "" : ": " + messageOf(reason));
    }

    /** Some failures of a socket, such as {@code ClosedChannelException}, have no message. */
    public static String messageOf(Throwable failure) {
        return Objects.toString(failure.getMessage(), failure.toString());
    }

    /** A server's error reply if there is one, or else the root cause. */
    public static Throwable reasonOf(Throwable failure) {
        return withCausesAndSuppressed(failure, MAX_DEPTH)
                .filter(RedisCommandExecutionException.class::isInstance)
                .findFirst().orElse(rootCauseOf(failure));
    }

    public static Throwable rootCauseOf(Throwable failure) {
        Throwable cause = failure.getCause();
        return cause == null ? failure : rootCauseOf(cause);
    }

    /** A server that is only paused would cause these failures too. */
    public static boolean isServerUnresponsive(Throwable failure) {
        return isTimeout(failure) || withCausesAndSuppressed(failure, MAX_DEPTH)
                .anyMatch(each -> each instanceof ConnectTimeoutException || each instanceof RedisBusyException);
    }

    public static boolean isTimeout(Throwable failure) {
        return withCausesAndSuppressed(failure, MAX_DEPTH)
                .anyMatch(each -> each instanceof RedisCommandTimeoutException || each instanceof TimeoutException);
    }

    private static Stream<Throwable> withCausesAndSuppressed(Throwable failure, int depth) {
        Stream<Throwable> direct = depth == 0 ? Stream.empty()
                : Stream.concat(Stream.ofNullable(failure.getCause()), Stream.of(failure.getSuppressed()));
        return Stream.concat(Stream.of(failure), direct.flatMap(each -> withCausesAndSuppressed(each, depth - 1)));
    }
}
