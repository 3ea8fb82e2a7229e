package io.redislock.reactor.internal.lettuce.command;

import org.jspecify.annotations.Nullable;

/**
 * A Lettuce {@code CommandOutput} for a reply that may leave the result unclear, such as whether a lock was acquired. A
 * follow-up command then finds out. An unclear reply is not marked as an error, because Lettuce's command listeners and
 * traces would report a failure.
 */
interface PossiblyInconclusiveOutput {

    /**
     * Returns what the reply leaves unclear, or {@code null} if nothing is unclear. For example, a conditional delete
     * replies 0 both for an absent key and for another owner's key. The library then sends a second command to find
     * out, and {@link StoreRequest#reworded} chooses that command by this text.
     */
    @Nullable String inconclusiveReason();

    /**
     * Returns whether the command wrote the key, even though the final result is still unclear. For example, SET
     * acquired a lock, but the PTTL after it did not find the key. If the library then cannot clarify the result, it
     * must undo the write.
     */
    default boolean hasCommandChangedKey() {
        return false;
    }
}
