package io.redislock.spring.boot.internal.transaction.kept;

import java.lang.StackWalker.StackFrame;
import java.util.List;
import java.util.Set;

/** What the stack of a transaction's thread shows about a pipeline that it is subscribing to. */
enum CallerStack {

    /** Only operators lie between the call and a {@code block()}, which therefore waits for it. */
    UNDER_BLOCK,
    /** Other code lies between them, as in {@code Mono.create}. That may also have woken another thread's pipeline. */
    INDIRECTLY_UNDER_BLOCK,
    NOT_UNDER_BLOCK;

    private static final String REACTOR = "reactor.core.publisher.";
    private static final String TRANSACTIONS = "org.springframework.transaction.";
    private static final List<String> OPERATOR_PACKAGES =
            List.of("reactor.core.", "io.redislock.reactor.", "io.redislock.spring.boot.internal.");
    private static final Set<String> METHODS_OF_HOOKS =
            Set.of("subscribe", "onSubscribe", "request", "onNext", "onComplete");

    static CallerStack read() {
        return StackWalker.getInstance().walk(frames -> {
            boolean direct = true;
            for (StackFrame frame : (Iterable<StackFrame>) frames::iterator) {
                if (isBlock(frame)) {
                    return direct ? UNDER_BLOCK : INDIRECTLY_UNDER_BLOCK;
                } else if (detaches(frame) || frame.getClassName().startsWith(TRANSACTIONS)) {
                    break;
                }
                direct &= isOfOperator(frame);
            }
            return NOT_UNDER_BLOCK;
        });
    }

    static boolean isOfBlock(Object subscriber) {
        return subscriber.getClass().getName().startsWith(REACTOR + "Blocking");
    }

    /** Spring shows a transaction as active in these callbacks. One that they begin has a frame of its own. */
    static boolean isAfterCommit() {
        return StackWalker.getInstance().walk(frames -> frames
                .filter(frame -> frame.getClassName().startsWith(TRANSACTIONS)).limit(1)
                .anyMatch(frame -> frame.getMethodName().equals("invokeAfterCommit")));
    }

    private static boolean isBlock(StackFrame frame) {
        return frame.getClassName().startsWith(REACTOR) && frame.getMethodName().startsWith("block")
                || frame.getClassName().startsWith(REACTOR + "BlockingIterable");
    }

    private static boolean detaches(StackFrame frame) {
        return frame.getClassName().startsWith(REACTOR)
                && (frame.getMethodName().startsWith("tryEmit") || frame.getMethodName().equals("toFuture"));
    }

    private static boolean isOfOperator(StackFrame frame) {
        String type = frame.getClassName();
        return !type.contains("Sink") && (OPERATOR_PACKAGES.stream().anyMatch(type::startsWith)
                || METHODS_OF_HOOKS.contains(frame.getMethodName()));
    }
}
