package io.redislock.reactor.internal.thread;

import org.jspecify.annotations.Nullable;
import reactor.core.CoreSubscriber;
import reactor.core.Scannable;
import reactor.util.context.Context;

/**
 * The subscriber of a hand-written operator. Like those of Reactor's own, it has the context of the next subscriber,
 * and names that subscriber, so that the chain can be followed to its {@link Caller}.
 */
public abstract class ChainedSubscriber<T> implements CoreSubscriber<T>, Scannable {

    protected final CoreSubscriber<? super T> actual;

    protected ChainedSubscriber(CoreSubscriber<? super T> actual) {
        this.actual = actual;
    }

    @Override
    public Context currentContext() {
        return actual.currentContext();
    }

    @Override
    @SuppressWarnings("rawtypes")
    public @Nullable Object scanUnsafe(Attr key) {
        return key == Attr.ACTUAL ? actual : null;
    }
}
