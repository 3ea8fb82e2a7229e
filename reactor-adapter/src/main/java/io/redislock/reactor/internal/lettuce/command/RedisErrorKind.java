package io.redislock.reactor.internal.lettuce.command;

import io.lettuce.core.RedisCommandExecutionException;
import io.redislock.reactor.internal.store.Unavailable;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Classifies Redis's error replies by their text, to decide whether a command is resent or fails.
 *
 * <p>A command is assumed to have had no effect if its error is of any kind but {@link #OTHER}. So add a pattern only
 * for an error that Redis returns before the command or script has written anything. The one exception is
 * {@link #DENIED}: an ACL can stop a script halfway, and Redis does not undo the script's earlier commands.
 */
public enum RedisErrorKind {

    /**
     * The server does not have the command or one of its options. This kind is matched first, because the error may
     * quote the command's arguments, which could match another kind's pattern.
     */
    UNSUPPORTED("(?i)^(ERR )?((unknown|unsupported) (sub)?command(?! called from)|syntax error"
            + "|wrong number of arguments|command (\\S+ )?(is )?not (allowed|available|supported))"),
    /**
     * For a command in a script, Redis 6.2 and 7.0 say "The user executing", and later versions "ACL failure". A server
     * can also bar a command from all scripts.
     */
    DENIED("^NOPERM|The user executing the script|ACL failure in script|" + RedisErrorKind.BARRED_FROM_SCRIPTS),
    /**
     * This pattern and the next three allow a prefix, because Redis 6.2 puts text of its own before the error of a
     * command in a script.
     */
    WRONG_TYPE("WRONGTYPE"),
    /** The server is a replica. The last two patterns are WAIT's errors if it becomes one, or is one already. */
    READ_ONLY("READONLY |^UNBLOCKED .*instance state changed|^ERR WAIT cannot be used with (replica|slave)"),
    NOT_READY("MASTERDOWN |LOADING |NOREPLICAS |CLUSTERDOWN The cluster is down"),
    CANNOT_STORE("(^|: -)(OOM|MISCONF) "),
    /** Another client's script is running. */
    BUSY("^BUSY "),
    NO_SCRIPT("^NOSCRIPT"),
    MOVED("^MOVED "),
    ASK("^ASK "),
    TRY_AGAIN("^TRYAGAIN"),
    SLOT_NOT_SERVED("^CLUSTERDOWN"),
    /** The command failed a check before it wrote anything. The errors with ERR come from the library's scripts. */
    PRECONDITION_FAILED("^(NOAUTH|CROSSSLOT) |^ERR (the last fencing token|this is the key of a fenced lock)"),
    /** An unrecognized error. The command may even have run, for example if a proxy gave up waiting for it. */
    OTHER("");

    static final String BARRED_FROM_SCRIPTS = "command is not allowed from script|Unknown (\\w+ )?command called from";

    private static final Pattern SCRIPT_LINE = Pattern.compile("user_script:(\\d{1,9})");
    private static final Pattern WRITE_CALL = Pattern.compile("call\\('(?!(GET|PTTL|EXISTS|TIME)')");

    private final Pattern pattern;

    RedisErrorKind(String pattern) {
        this.pattern = Pattern.compile(pattern);
    }

    public static RedisErrorKind of(String reply) {
        return Stream.of(values()).filter(kind -> kind.pattern.matcher(reply).find()).findFirst().orElse(OTHER);
    }

    public static RedisErrorKind of(Throwable failure) {
        return of(String.valueOf(failure.getMessage()));
    }

    /**
     * A denial leaves the outcome unknown if it may have come after the script's first write.
     *
     * @param script the script's source, or an empty string for a plain command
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

    public static RedisCommandExecutionException toException(String reply) {
        return of(reply) == DENIED ? new PermissionException(reply) : new RedisCommandExecutionException(reply);
    }

    /** Returns whether this server accepts no writes at present, so that the command may succeed on another. */
    public boolean isServerNotWritable() {
        return this == READ_ONLY || this == NOT_READY;
    }

    public boolean isUnsupportedOrDenied() {
        return this == UNSUPPORTED || this == DENIED;
    }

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
