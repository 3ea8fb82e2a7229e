package io.redislock.reactor.internal.kept;

import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.CallerLookup;
import io.redislock.reactor.internal.work.EnclosingRequest;
import io.redislock.reactor.internal.work.SubscriberChain;
import io.redislock.reactor.internal.work.WorkScope;
import java.lang.StackWalker.StackFrame;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import reactor.core.CoreSubscriber;
import reactor.util.context.ContextView;

/**
 * Tells whether an owner waits for a call, or has only started it in the background, as a <i>job</i>. A job must not
 * join the owner's lease.
 *
 * <p>A job that was started with {@code subscribe()} is recognized by the last subscriber in its chain. A response
 * assumes that it waits for any other call that has its Reactor context. A blocking transaction has no such context. It
 * needs evidence that its thread waits, because a job could not see its uncommitted writes. That evidence is on the
 * call stack, so use this class on the subscribing thread.
 */
public final class Awaiter {

    /** Marks the library's subscriber that resumes a coroutine. */
    public interface Coroutine {
    }

    /**
     * What the current thread is known to wait for. Behind {@code cache()} or {@code share()}, the pipeline can outlive
     * the caller's {@code block()}, so it does not count as {@code WHOLE_CHAIN}.
     */
    public enum ThreadWait { NOTHING, CALL, WHOLE_CHAIN }

    private static final String REACTOR = "reactor.core.publisher.";
    private static final List<String> OPERATOR_PACKAGES =
            List.of("reactor.core.", "io.redislock.reactor.", "io.redislock.spring.boot.internal.");
    private static final Set<String> METHODS_OF_HOOKS =
            Set.of("subscribe", "onSubscribe", "request", "onNext", "onComplete");

    private final ContextView context;
    private final Object last;

    public Awaiter(ContextView acquisition, Object subscriber) {
        this.context = acquisition;
        this.last = CallerLookup.findLast(acquisition, subscriber);
    }

    /**
     * Identifies the caller: by its scope for a call with work, and by the last subscriber for a chain of bare handles.
     */
    public @Nullable Object identity() {
        Object scope = CallContext.of(context).acquiringScope();
        return scope != null || CallContext.isForPipeline(context) ? scope : last;
    }

    public boolean isJob() {
        return SubscriberChain.isJob(last);
    }

    /**
     * Whether the call is a job, such as one that the handler has started. The response's body may carry the handler's
     * context too, so the context of the last subscriber decides where possible.
     */
    boolean isJobOf(KeptKey ofResponse) {
        ContextView end = last instanceof CoreSubscriber<?> known
                && known.currentContext().hasKey(EnclosingRequest.Provider.class) ? known.currentContext() : context;
        return isJob() || ofResponse.wasReturnedBy(WorkScope.current(end));
    }

    public ThreadWait findWaitOfThread() {
        boolean ownWork = CallContext.of(context).acquiringScope() != null && !CallContext.isForPipeline(context);
        return ownWork || last instanceof Coroutine || last.getClass().getName().startsWith("kotlinx.coroutines.")
                ? ThreadWait.CALL : StackWalker.getInstance().walk(this::findBlock);
    }

    /**
     * Looks for a {@code block()} on the stack. Usually only operators lie in between. Other code, as in
     * {@code Mono.create}, may be starting an unrelated pipeline, so it is accepted only if the call's own chain ends
     * in a blocking subscriber.
     */
    private ThreadWait findBlock(Stream<StackFrame> frames) {
        boolean endsInBlock = SubscriberChain.isOfBlock(last);
        boolean direct = true;
        for (StackFrame frame : (Iterable<StackFrame>) frames::iterator) {
            if (isBlock(frame)) {
                return direct && endsInBlock ? ThreadWait.WHOLE_CHAIN : ThreadWait.CALL;
            }
            direct &= isOfOperator(frame);
            if (!direct && !endsInBlock || detaches(frame)) {
                break;
            }
        }
        return ThreadWait.NOTHING;
    }

    private static boolean isBlock(StackFrame frame) {
        return frame.getClassName().startsWith(REACTOR) && frame.getMethodName().startsWith("block")
                || frame.getClassName().startsWith(REACTOR + "BlockingIterable");
    }

    private static boolean detaches(StackFrame frame) {
        return frame.getClassName().startsWith("org.springframework.transaction.")
                || frame.getClassName().startsWith(REACTOR)
                && (frame.getMethodName().startsWith("tryEmit") || frame.getMethodName().equals("toFuture"));
    }

    private static boolean isOfOperator(StackFrame frame) {
        String type = frame.getClassName();
        return !type.contains("Sink") && (OPERATOR_PACKAGES.stream().anyMatch(type::startsWith)
                || METHODS_OF_HOOKS.contains(frame.getMethodName()));
    }
}
