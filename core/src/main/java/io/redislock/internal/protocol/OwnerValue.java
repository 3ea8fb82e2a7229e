package io.redislock.internal.protocol;

/** Checks the owner value that a caller gives to the low-level operations. */
public final class OwnerValue {

    private OwnerValue() {
    }

    /**
     * Refuses {@code null}, an empty or huge value, and unpaired surrogates (two different owners would look alike).
     *
     * @return the same value
     */
    public static String require(String value) {
        WireText.requireValue("value", value);
        return value;
    }
}
