package io.redislock.spring.boot.internal.properties;

import io.redislock.internal.protocol.KeyChange;
import io.redislock.internal.protocol.WireText;
import io.redislock.spring.boot.internal.LocksNotStartedException;
import io.redislock.spring.boot.internal.StartupMistakes;
import java.time.Duration;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

import static io.redislock.spring.boot.internal.BlockingLog.LOG;

/** Finds property values that are valid, but probably not what their author intended. */
public final class PropertyValueChecks {

    private static final Pattern NONZERO_NUMBER = Pattern.compile("\\+?0*[1-9]\\d*");
    private static final Pattern BELOW_1000 = Pattern.compile("\\+?0*[1-9]\\d{0,2}");
    /** Matches the long durations. For the others, such as a retry delay, less than a second is ordinary. */
    private static final Pattern RARELY_BELOW_A_SECOND =
            Pattern.compile("redislock\\.(.*expiry|auto-renew|wait-at-most|single-flight-wait|drain-timeout)");
    private static final Pattern INVISIBLE_CHARACTER = Pattern.compile("[\\p{Z}\\p{Cc}\\p{Cf}]");
    private static final Pattern QUOTE = Pattern.compile("[\"'`\\p{Pi}\\p{Pf}]");
    /**
     * Matches an unresolved placeholder in the syntax of Spring, shells, Kubernetes, Helm, Maven or Windows. Single
     * braces do not match, because they mark a Redis Cluster hash tag.
     */
    private static final Pattern PLACEHOLDER = Pattern.compile("\\$[{(A-Z]|#\\{|\\{\\{|@[\\w.]+@|%\\w+%");
    /**
     * Matches text that was read in the wrong encoding: the bytes of a UTF-8 sequence read as ISO-8859-1 characters, or
     * the Unicode replacement character, which stands for bytes that could not be decoded.
     */
    private static final Pattern WRONGLY_DECODED_TEXT = Pattern.compile(
            "[\\xC2-\\xDF][\\x80-\\xBF]|[\\xE0-\\xF4][\\x80-\\xBF]{2}|\\x{FFFD}");
    private static final Pattern WORD_FOR_ALL_CACHES = Pattern.compile("(?i)true|on|yes|all");
    /**
     * Matches a cache name that looks like a whole list, or like a piece of a wrongly written list. Such a name
     * contains a comma, a semicolon or a bar, as in {@code a;b}, or has a leftover bracket or brace, as in {@code [a}.
     */
    private static final Pattern LIST_SYNTAX = Pattern.compile("[,;|]|^\\[|]$|^\\{[^}]*$|^[^{]*}$");
    private static final String NO_UNIT = "%1$s=%2$s has no unit and is read as %2$s milliseconds.";
    private static final String ADD_UNIT = "Write %1$sms, or %1$ss for seconds.";
    private static final String WRONG_ENCODING = "text that was read in the wrong encoding";
    private static final String ENCODING_REMEDY = "Spring Boot reads .properties files as ISO-8859-1: use \\uXXXX "
            + "escapes or YAML. Environment variables need a UTF-8 locale.";

    private PropertyValueChecks() {
    }

    public static boolean lacksUnit(String duration) {
        return NONZERO_NUMBER.matcher(duration).matches();
    }

    public static boolean looksLikeSeconds(String duration) {
        return BELOW_1000.matcher(duration).matches();
    }

    public static void checkUnit(String name, String value, StartupMistakes refusals) {
        if (looksLikeSeconds(value) && RARELY_BELOW_A_SECOND.matcher(name).matches()) {
            refusals.add(new LocksNotStartedException(NO_UNIT.formatted(name, value), ADD_UNIT.formatted(value), null));
        } else {
            warnIfDurationLacksUnit(name, value);
        }
    }

    public static void warnIfDurationLacksUnit(String name, String value) {
        if (lacksUnit(value)) {
            LOG.warn(NO_UNIT.formatted(name, value) + " " + ADD_UNIT.formatted(value));
        }
    }

    public static void warnIfKeyPrefixSuspicious(String keyPrefix) {
        String warning = "redislock.key-prefix is %s, which contains %s. It is used as it is, so instances with the "
                + "intended prefix take other locks. %s " + KeyChange.WARNING + ".";
        String shown = WireText.shown(keyPrefix);
        if (WRONGLY_DECODED_TEXT.matcher(keyPrefix).find()) {
            // The encoding is checked first, because wrongly decoded text can look like quotes or whitespace.
            LOG.warn(warning.formatted(shown, WRONG_ENCODING, ENCODING_REMEDY));
        } else if (PLACEHOLDER.matcher(keyPrefix).find()) {
            LOG.warn(warning.formatted(shown, "an unresolved placeholder", "Write ${NAME}, and define NAME."));
        } else if (QUOTE.matcher(keyPrefix).find()) {
            LOG.warn(warning.formatted(shown, "quotes", "Omit them in .properties and environment files."));
        } else if (INVISIBLE_CHARACTER.matcher(keyPrefix).find()) {
            LOG.warn(warning.formatted(shown, "whitespace or an invisible character",
                    "Look for a trailing space, line break or comment."));
        }
    }

    public static void warnIfWronglyDecoded(String name, @Nullable String text) {
        if (text != null && WRONGLY_DECODED_TEXT.matcher(text).find()) {
            LOG.warn("%s is %s, which contains %s. %s"
                    .formatted(name, WireText.shown(text), WRONG_ENCODING, ENCODING_REMEDY));
        }
    }

    public static void warnIfMaxHoldWithinExpiry(@Nullable Duration maxHold, Duration expiry) {
        if (maxHold != null && maxHold.compareTo(expiry) <= 0) {
            LOG.warn("redislock.auto-renew is the maximum hold, not the renewal interval: work is cancelled after "
                    + maxHold + ", within the first expiry of " + expiry
                    + ". Remove it, or set it to the longest time that work may take.");
        }
    }

    /** Whether a cache of that name exists is not checked, because caches can be created later. */
    public static void warnIfCacheNameSuspicious(String name) {
        String warning = "redislock.single-flight-caches contains %s, which selects only a cache of exactly that "
                + "name. %s";
        String shown = WireText.shown(name);
        if (WRONGLY_DECODED_TEXT.matcher(name).find()) {
            LOG.warn(warning.formatted(shown, ENCODING_REMEDY));
        } else if (PLACEHOLDER.matcher(name).find()) {
            LOG.warn(warning.formatted(shown, "For a placeholder, write ${NAME}, and define NAME."));
        } else if (QUOTE.matcher(name).find()) {
            LOG.warn(warning.formatted(shown, "Omit the quotes in .properties and environment files."));
        } else if (WORD_FOR_ALL_CACHES.matcher(name).matches() || name.contains("*") && !name.equals("*")) {
            LOG.warn(warning.formatted(shown, "List the caches by name, or write * alone for all."));
        } else if (LIST_SYNTAX.matcher(name).find() || INVISIBLE_CHARACTER.matcher(name).find()) {
            LOG.warn(warning.formatted(shown, "Separate names with commas, without brackets or a comment on the same "
                    + "line. In a YAML list, give each name its own item."));
        }
    }
}
