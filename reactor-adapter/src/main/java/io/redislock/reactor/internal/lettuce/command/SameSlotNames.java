package io.redislock.reactor.internal.lettuce.command;

import io.lettuce.core.cluster.SlotHash;
import java.nio.charset.StandardCharsets;

/**
 * Makes a name hash to the same Cluster slot as a given key, by appending a suffix of five characters. For example, the
 * name of a lock's Pub/Sub channel can be put into the slot of the lock's key.
 *
 * <p>The usual method is to put the key into the name as a hash tag. That fails if the key contains stray braces, so
 * this class calculates a suffix instead:
 * <ol>
 * <li>It appends a fixed starting suffix to the name, and computes the slot of the result.
 * <li>It XORs that slot with the key's slot. This shows which bits of the slot are wrong.
 * <li>It looks up the wrong bits in a table, which says which bits of the starting suffix to flip to correct them.
 * </ol>
 * One table serves all names, because a slot is a CRC of the name. Flipping a given bit of the suffix always flips the
 * same bits of the CRC, whatever precedes the suffix.
 *
 * <p>The calculation must not change, because processes that run other versions of the library must get the same names.
 */
public final class SameSlotNames {

    public static final int SUFFIX_LENGTH = 5;

    /**
     * A table for choosing the suffix that moves a name into a wanted Cluster slot. The index says which bits of the
     * slot number must flip. The entry says which bits of the suffix to flip to achieve that. One table serves all
     * names, because a slot number is a CRC, and a CRC is linear.
     */
    private static final char[] SUFFIX_BITS_BY_DIFFERENCE = new char[SlotHash.SLOT_COUNT];

    static {
        int unflipped = SlotHash.getSlot(encodeSuffixBytes(0));
        // Fill the table that says which suffix moves a key name into a wanted Cluster slot. The loop tries every
        // possible suffix. Several suffixes have the same effect on the slot, and the last one tried wins. Keep this
        // order, because other versions of the library must choose the same suffix.
        for (int bits = 0; bits <= Character.MAX_VALUE; bits++) {
            SUFFIX_BITS_BY_DIFFERENCE[SlotHash.getSlot(encodeSuffixBytes(bits)) ^ unflipped] = (char) bits;
        }
    }

    private SameSlotNames() {
    }

    /**
     * Returns a name that is in the key's Cluster slot: the given name if it is there already, for example because of a
     * hash tag, and otherwise the result of {@link #appendSlotSuffix}.
     */
    public static String inSlotOf(String name, String key) {
        return slotOf(name) == slotOf(key) ? name : appendSlotSuffix(name, key);
    }

    /**
     * Returns the name with a suffix that puts it into the key's Cluster slot.
     *
     * @param name a name that contains no braces other than those of the key
     */
    public static String appendSlotSuffix(String name, String key) {
        return name + encodeSuffix(SUFFIX_BITS_BY_DIFFERENCE[slotOf(name + encodeSuffix(0)) ^ slotOf(key)]);
    }

    private static String encodeSuffix(int bits) {
        return new String(encodeSuffixBytes(bits), StandardCharsets.US_ASCII);
    }

    /** Encodes 16 bits as a suffix, which consists of a colon and four characters from {@code @} to {@code O}. */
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
