package io.redislock.reactor.internal.lettuce.command;

import io.lettuce.core.RedisCommandExecutionException;
import io.redislock.reactor.internal.store.Unavailable;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Classifies Redis's error replies by their text. The kind of an error decides whether a command is resent or fails.
 *
 * <p>The library normally assumes that a command had no effect if its error is of any kind but {@link #OTHER}. So add a
 * pattern only for an error that Redis returns before the command or script has written anything.
 *
 * <p>ACL denials ({@link #DENIED}) are the only recognized errors that may follow a write, because an ACL can stop a
 * script halfway. For a denial, the library checks how far the script got.
 */
public enum RedisErrorKind {

    /**
     * The server does not have the command or one of its options. This kind is matched first, because the error may
     * quote the command's arguments, which could match another kind's pattern.
     */
    UNSUPPORTED("(?i)^(ERR )?((unknown|unsupported) (sub)?command|syntax error|wrong number of arguments"
            + "|command (\\S+ )?(is )?not (allowed|available|supported))"),
    /**
     * The ACL denies the command. For a command inside a script, Redis 6.2 and 7.0 say "The user executing the script",
     * and later versions say "ACL failure in script".
     */
    DENIED("^NOPERM|The user executing the script|ACL failure in script"),
    /**
     * The key has the wrong data type. The pattern is not anchored at the start of the reply, because Redis 6.2 puts
     * text of its own before the error of a command inside a script. The patterns of {@link #READ_ONLY},
     * {@link #NOT_READY} and {@link #CANNOT_STORE} allow such a prefix too.
     */
    WRONG_TYPE("WRONGTYPE"),
    /**
     * The server is a replica. The pattern includes the two errors that WAIT returns when the server is a replica
     * already, or becomes one during the wait.
     */
    READ_ONLY("READONLY |^UNBLOCKED .*instance state changed|^ERR WAIT cannot be used with (replica|slave)"),
    /**
     * The server is not ready: it has lost its primary, is loading its data, has too few replicas, or belongs to a
     * Cluster that is down.
     */
    NOT_READY("MASTERDOWN |LOADING |NOREPLICAS |CLUSTERDOWN The cluster is down"),
    /** The server is out of memory, or cannot save to disk. */
    CANNOT_STORE("(^|: -)(OOM|MISCONF) "),
    /** Another client's script is running. */
    BUSY("^BUSY "),
    NO_SCRIPT("^NOSCRIPT"),
    MOVED("^MOVED "),
    ASK("^ASK "),
    TRY_AGAIN("^TRYAGAIN"),
    SLOT_NOT_SERVED("^CLUSTERDOWN"),
    /**
     * The command failed a check before it wrote anything. The possible causes are:
     * <ul>
     * <li>Redis replied NOAUTH or CROSSSLOT.
     * <li>A script found that the last fencing token stored in Redis is not a number, or is too large to increment.
     * <li>A script that writes or deletes application data was given a fenced lock's key by mistake.
     * </ul>
     */
    PRECONDITION_FAILED("^(NOAUTH|CROSSSLOT) |^ERR (the last fencing token|this is the key of a fenced lock)"),
    /**
     * An unrecognized error, which allows no conclusion about the command or the server. The command may even have run,
     * for example if a proxy gave up waiting for it.
     */
    OTHER("");

    private static final Pattern SCRIPT_LINE = Pattern.compile("user_script:(\\d{1,9})");
    private static final Pattern WRITE_CALL = Pattern.compile("call\\('(?!(GET|PTTL|EXISTS|TIME)')");

    private final Pattern pattern;

    RedisErrorKind(String pattern) {
        this.pattern = Pattern.compile(pattern);
    }

    /** Returns the first kind, in the order of declaration, whose pattern matches the error reply. */
    public static RedisErrorKind of(String reply) {
        return Stream.of(values()).filter(kind -> kind.pattern.matcher(reply).find()).findFirst().orElse(OTHER);
    }

    /** Returns the kind of an exception from Lettuce's API, whose message is the server's error reply. */
    public static RedisErrorKind of(Throwable failure) {
        return of(String.valueOf(failure.getMessage()));
    }

    /**
     * Returns whether the command may have had an effect despite this error reply. That is the case for an unrecognized
     * error, and for an ACL denial that may have come after a script's first write. Redis checks the permissions of a
     * script's commands one by one, and does not undo the earlier commands.
     *
     * @param script the source of the script that got the error, or an empty string for a plain command
     */
    static boolean leavesOutcomeUnknown(String reply, String script) {
        RedisErrorKind kind = of(reply);
        if (kind != DENIED) {
            return kind == OTHER;
        }
        Matcher line = SCRIPT_LINE.matcher(reply);
        return !line.find() ? !reply.startsWith("NOPERM")
                : script.lines().limit(Math.max(0, Integer.parseInt(line.group(1)) - 1))
                        .anyMatch(WRITE_CALL.asPredicate());
    }

    /** Converts an error reply to an exception, to serve as the cause of a failure. */
    public static RedisCommandExecutionException toException(String reply) {
        return of(reply) == DENIED ? new PermissionException(reply) : new RedisCommandExecutionException(reply);
    }

    /**
     * Returns whether the error means that this server currently accepts no writes at all, so that the command may
     * succeed on another server.
     */
    public boolean isServerNotWritable() {
        return this == READ_ONLY || this == NOT_READY;
    }

    /**
     * Returns whether the server does not know the command or the ACL denies it, so that sending it again would not
     * help.
     */
    public boolean isUnsupportedOrDenied() {
        return this == UNSUPPORTED || this == DENIED;
    }

    /** Returns whether the error means that the key's Cluster slot is on another node, or is being migrated. */
    public boolean isRedirection() {
        return this == MOVED || this == ASK || this == TRY_AGAIN;
    }

    private static final class PermissionException extends RedisCommandExecutionException
            implements Unavailable.Denied {

        private static final long serialVersionUID = 1L;

        PermissionException(String reply) {
            super(reply);
        }
    }
}
