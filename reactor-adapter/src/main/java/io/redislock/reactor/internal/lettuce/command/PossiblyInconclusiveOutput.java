package io.redislock.reactor.internal.lettuce.command;

import org.jspecify.annotations.Nullable;

/**
 * An output for a reply that may leave the result unclear, so that a follow-up command must find out. Such a reply is
 * not marked as an error, because Lettuce's command listeners and traces would report a failure.
 */
interface PossiblyInconclusiveOutput {

    /**
     * Returns {@code null} if the reply is clear. {@link StoreRequest#reworded} chooses the follow-up command by this
     * text.
     */
    @Nullable String inconclusiveReason();

    /**
     * An inconclusive command may have written the key: for example, SET acquired it, but PTTL did not find it. The
     * write must then be undone unless the follow-up command clarifies the result.
     */
    default boolean hasCommandChangedKey() {
        return false;
    }
}
