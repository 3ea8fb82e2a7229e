package io.redislock.reactor.internal.lettuce.command;

import org.jspecify.annotations.Nullable;

/**
 * A Lettuce {@code CommandOutput} for a reply that may leave the result unclear, such as whether a lock was acquired. A
 * follow-up command then finds out. An unclear reply is not marked as an error, because Lettuce's command listeners and
 * traces would report a failure.
 */
interface PossiblyInconclusiveOutput {

    /**
     * Returns a message that says why the reply is ambiguous, or {@code null} if the reply is clear. For example, a
     * conditional delete replies 0 both for an absent key and for another owner's key. The library uses the message to
     * choose a follow-up command that resolves the ambiguity.
     *
     * @see StoreRequest#reworded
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
