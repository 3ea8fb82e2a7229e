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
 * Tells whether an owner waits for a call, or has only started it as a job. A job must not join the owner's lease.
 *
 * <p>The last subscriber of the call shows a job that was started with {@code subscribe()}. A response takes any other
 * call with its context for its own. A blocking transaction has no context, and must be seen to wait, because a job
 * would read what it has yet to commit. The stack shows that, so ask on the subscribing thread.
 */
public final class Awaiter {

    /** Marks the library's subscriber that resumes a coroutine. */
    public interface Coroutine {
    }

    /** What the current thread is known to wait for. A shared pipeline is no chain: it outlasts its caller. */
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

    /** Returns what the keys of one call, or the bare handles of one chain, have in common. */
    public @Nullable Object identity() {
        Object scope = CallContext.of(context).acquiringScope();
        return scope != null || CallContext.isForPipeline(context) ? scope : last;
    }

    public boolean isJob() {
        return SubscriberChain.isJob(last);
    }

    /** The body may have been given the handler's context too, but then its last subscriber has the response's. */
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

    /** Other code than operators may lie in between, as in {@code Mono.create}, but may also wake another pipeline. */
    private ThreadWait findBlock(Stream<StackFrame> frames) {
        boolean endsInBlock = last.getClass().getName().startsWith(REACTOR + "Blocking");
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
