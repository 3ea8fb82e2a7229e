package io.redislock.reactor.internal.lettuce.command;

import io.lettuce.core.cluster.SlotHash;
import java.nio.charset.StandardCharsets;

/**
 * Makes a name, such as that of a Pub/Sub channel, hash to the same Cluster slot as a given key.
 *
 * <p>If a name has a hash tag, which is text between braces, Redis hashes only that text. The usual method is therefore
 * to put the key into the name as a hash tag. That fails if the key contains stray braces: for the key
 * <code>a}b</code>, the tag would end after {@code a}.
 *
 * <p>This class appends a suffix instead. A slot is a CRC, and a CRC is linear: flipping a given bit of the suffix
 * always flips the same bits of the slot, whatever precedes the suffix. One table therefore serves all names.
 *
 * <p>The calculation must not change, because other versions of the library must get the same names.
 */
public final class SameSlotNames {

    public static final int SUFFIX_LENGTH = 5;

    /** The index says which bits of the slot are wrong, and the entry which bits of the suffix to flip. */
    private static final char[] SUFFIX_BITS_BY_DIFFERENCE = new char[SlotHash.SLOT_COUNT];

    static {
        int unflipped = SlotHash.getSlot(encodeSuffixBytes(0));
        // Several suffixes have the same effect on the slot, and the last one wins, so this order must not change.
        for (int bits = 0; bits <= Character.MAX_VALUE; bits++) {
            SUFFIX_BITS_BY_DIFFERENCE[SlotHash.getSlot(encodeSuffixBytes(bits)) ^ unflipped] = (char) bits;
        }
    }

    private SameSlotNames() {
    }

    /**
     * Returns the given name if it is in the key's slot already, as with a shared hash tag. Otherwise adds a suffix.
     */
    public static String inSlotOf(String name, String key) {
        return slotOf(name) == slotOf(key) ? name : appendSlotSuffix(name, key);
    }

    /**
     * The name must contain no braces other than those of the key. Other braces could form a different hash tag, and
     * the suffix would then have no effect on the slot.
     */
    public static String appendSlotSuffix(String name, String key) {
        return name + encodeSuffix(SUFFIX_BITS_BY_DIFFERENCE[slotOf(name + encodeSuffix(0)) ^ slotOf(key)]);
    }

    private static String encodeSuffix(int bits) {
        return new String(encodeSuffixBytes(bits), StandardCharsets.US_ASCII);
    }

    /** Encodes 16 bits as a colon and four characters from {@code @} to {@code O}. */
    private static byte[] encodeSuffixBytes(int bits) {
        return new byte[] {':', encodeNibble(bits >> 12), encodeNibble(bits >> 8), encodeNibble(bits >> 4),
                encodeNibble(bits)};
    }

    private static byte encodeNibble(int bits) {
        return (byte) ('@' | (bits & 0xF));
    }

    private static int slotOf(String key) {
        return SlotHash.getSlot(key.getBytes(StandardCharsets.UTF_8));
    }
}
