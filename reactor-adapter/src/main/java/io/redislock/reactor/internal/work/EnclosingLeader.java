package io.redislock.reactor.internal.work;

import java.time.Duration;
import org.jspecify.annotations.Nullable;
import reactor.util.context.ContextView;

/** The {@code @Leader} method that a call belongs to. The starter puts it into the context under this type. */
public interface EnclosingLeader {

    /** How long the key stays taken after a term, because a cancel does not stop a blocking step. */
    Duration HOLD_AFTER_TERM = Duration.ofSeconds(2);

    /**
     * Called when nested work begins. Returns {@code null} if any cancel must stop that work.
     *
     * @param drainTimeout that of the work's locks
     */
    @Nullable Reprieve findReprieve(ContextView caller, EnclosingRequest.Work work, Duration drainTimeout);
}
