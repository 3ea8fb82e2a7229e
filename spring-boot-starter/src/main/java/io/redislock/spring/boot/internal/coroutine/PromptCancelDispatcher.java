package io.redislock.spring.boot.internal.coroutine;

import kotlin.coroutines.CoroutineContext;
import kotlinx.coroutines.CoroutineDispatcher;
import kotlinx.coroutines.JobKt;

/**
 * Like {@code Dispatchers.Unconfined}, but resumes a cancelled coroutine before the cancel returns. That dispatcher
 * would queue it behind a canceller that is unconfined too, so a coroutine that only relays a flow would delay the
 * cancel until its consumer has gone on.
 */
final class PromptCancelDispatcher extends CoroutineDispatcher {

    static final PromptCancelDispatcher INSTANCE = new PromptCancelDispatcher();

    private PromptCancelDispatcher() {
    }

    @Override
    public boolean isDispatchNeeded(CoroutineContext context) {
        return !JobKt.isActive(context);
    }

    @Override
    public void dispatch(CoroutineContext context, Runnable resumption) {
        resumption.run();
    }
}
