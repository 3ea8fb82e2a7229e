package io.redislock.reactor.internal.store;

import org.jspecify.annotations.Nullable;

/**
 * A reply and how it came about.
 *
 * @param reply what the server answered
 * @param resent whether the command was written more than once, because of a reconnect or an error of unknown outcome.
 *     Then an earlier copy may have run before this reply, and one on an old socket may still run after it.
 * @param origin where the reply came from, for {@link LockStore#replicated}; {@code null} when that is not known
 */
public record Answer<T>(T reply, boolean resent, @Nullable Origin origin) {

    /** Has a meaning only to the store that made it. */
    public interface Origin {
    }

    public Answer(T reply, boolean resent) {
        this(reply, resent, null);
    }

    public Answer<T> asResent() {
        return new Answer<>(reply, true, origin);
    }
}
