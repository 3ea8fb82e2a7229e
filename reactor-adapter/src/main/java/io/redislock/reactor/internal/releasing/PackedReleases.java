package io.redislock.reactor.internal.releasing;

import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.SharingMode;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/**
 * A queue of releases, stored in arrays. As objects, a busy process's releases would live too long to die young and too
 * briefly to be promoted, so the garbage collector would copy them all in every pause. It is not thread-safe.
 */
final class PackedReleases {

    private static final int BLOCK_SIZE = 64;
    /** A block keeps the text of its dropped releases, so very long keys must not share one. */
    private static final int FULL_CHARACTERS = 16_384;

    private final Deque<Block> oldestFirst = new ArrayDeque<>();

    void add(SentRelease release) {
        if (oldestFirst.isEmpty() || oldestFirst.getLast().isFull()) {
            oldestFirst.addLast(new Block());
        }
        oldestFirst.getLast().add(release);
    }

    boolean isEmpty() {
        return oldestFirst.isEmpty();
    }

    long oldestPosition() {
        Block oldest = oldestFirst.getFirst();
        return oldest.position[oldest.start];
    }

    /** Returns its {@link SentRelease#estimatedBytes}. */
    int dropOldest() {
        Block oldest = oldestFirst.getFirst();
        int bytes = oldest.estimatedBytes[oldest.start++];
        if (oldest.start == oldest.end) {
            oldestFirst.removeFirst();
        }
        return bytes;
    }

    boolean hasObsolete(long now) {
        return oldestFirst.stream().anyMatch(block -> block.hasObsolete(now));
    }

    /** Empties the queue, beginning with the oldest release. */
    void unpack(Consumer<SentRelease> receiver) {
        while (!isEmpty()) {
            Block oldest = oldestFirst.getFirst();
            receiver.accept(oldest.get(oldest.start));
            dropOldest();
        }
    }

    private static final class Block {

        /** Each release's key on the wire, followed by its owner value. */
        private final StringBuilder text = new StringBuilder(BLOCK_SIZE * 80);
        private final int[] keyStart = new int[BLOCK_SIZE + 1];
        private final int[] nameStart = new int[BLOCK_SIZE];
        private final int[] valueStart = new int[BLOCK_SIZE];
        private final int[] estimatedBytes = new int[BLOCK_SIZE];
        private final long[] keyFreeAt = new long[BLOCK_SIZE];
        private final long[] obsoleteAt = new long[BLOCK_SIZE];
        private final long[] position = new long[BLOCK_SIZE];
        private final SharingMode[] sharing = new SharingMode[BLOCK_SIZE];
        private final AtomicBoolean[] valueKnown = new AtomicBoolean[BLOCK_SIZE];
        private int start;
        private int end;

        boolean isFull() {
            return end == BLOCK_SIZE || text.length() > FULL_CHARACTERS;
        }

        void add(SentRelease release) {
            valueStart[end] = text.append(release.key.onTheWire()).length();
            nameStart[end] = valueStart[end] - release.key.name().length();
            keyStart[end + 1] = text.append(release.value).length();
            estimatedBytes[end] = release.estimatedBytes();
            keyFreeAt[end] = release.keyFreeAtNanos;
            obsoleteAt[end] = release.obsoleteAtNanos;
            position[end] = release.position;
            sharing[end] = release.key.sharing();
            valueKnown[end++] = release.valueKnown;
        }

        SentRelease get(int index) {
            LockKey key = LockKey.of(text.substring(keyStart[index], nameStart[index]),
                    text.substring(nameStart[index], valueStart[index])).with(sharing[index]);
            SentRelease release = new SentRelease(key, text.substring(valueStart[index], keyStart[index + 1]),
                    valueKnown[index], keyFreeAt[index], obsoleteAt[index]);
            release.position = position[index];
            return release;
        }

        boolean hasObsolete(long now) {
            for (int index = start; index < end; index++) {
                if (valueKnown[index].get() || now - obsoleteAt[index] >= 0) {
                    return true;
                }
            }
            return false;
        }
    }
}
