package io.redislock.internal.protocol;

import java.util.Objects;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Tells operators which instance holds a lease, and since when. The note is stored as
 * {@code <epoch millis> <instance name>} under {@code <lock key>:redislock-holder-<hash of the owner value>}.
 */
public record HolderNote(String instance, long sinceMillis) {

    public static final String KEY_INFIX = ":redislock-holder-";

    /** Control, formatting and line-separator characters could break a log line or hide a part of it. */
    private static final Pattern INSTANCE_NAME_PATTERN =
            Pattern.compile("[^\\p{Cc}\\p{Cf}\\p{Cs}\\p{Zl}\\p{Zp}]{1,200}");
    private static final Pattern NOTE_PATTERN = Pattern.compile("(\\d{1,15}) (" + INSTANCE_NAME_PATTERN + ")");
    private static final Pattern OWNER_TOKEN_PATTERN = Pattern.compile("[0-9a-f]{32}");
    private static final int HASH_DIGITS = 24;

    /** Only a lease gets a note, and its owner value is an {@link OwnerToken}. A key from {@code take} has none. */
    public static boolean mayExistFor(String owner) {
        return OWNER_TOKEN_PATTERN.matcher(owner).matches();
    }

    /** The owner value is hashed, because a client that lists keys could otherwise use it to release the lock. */
    public static String noteKeyFor(LockKey key, String owner) {
        return key.onTheWire() + KEY_INFIX + WireText.digest("SHA-256", owner).substring(0, HASH_DIGITS);
    }

    public static String requireValidInstanceName(String name) {
        if (Objects.requireNonNull(name, "instanceName").isBlank() || !INSTANCE_NAME_PATTERN.matcher(name).matches()) {
            throw new IllegalArgumentException(
                    "instanceName must have from 1 to 200 printable characters: " + WireText.shown(name));
        }
        return name;
    }

    public static Optional<HolderNote> parse(String text) {
        return Optional.of(NOTE_PATTERN.matcher(text)).filter(Matcher::matches)
                .map(note -> new HolderNote(note.group(2), Long.parseLong(note.group(1))));
    }

    public String format() {
        return sinceMillis + " " + instance;
    }
}
