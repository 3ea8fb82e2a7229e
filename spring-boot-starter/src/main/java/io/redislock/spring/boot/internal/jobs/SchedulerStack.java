package io.redislock.spring.boot.internal.jobs;

import java.lang.StackWalker.StackFrame;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.annotation.ScheduledAnnotationBeanPostProcessor;
import reactor.core.publisher.Mono;

/** Tells a call by Spring's scheduler from any other. Only the call stack shows the difference. */
public final class SchedulerStack {

    private static final Pattern SCHEDULER_CLASS_NAME = Pattern.compile(".*\\.ScheduledAnnotationReactiveSupport.*");
    private static final Pattern PROXY_CLASS_NAME = Pattern.compile(".*\\$\\$SpringCGLIB.*|.*\\$Proxy\\d+");
    private static final Pattern FRAMEWORK_CLASS_NAME = Pattern.compile("(java|jdk|kotlinx?|reactor|io\\.micrometer"
            + "|com\\.oracle\\.svm|org\\.springframework(?!\\.retry\\.|\\.resilience\\..*Retry)"
            + "|io\\.redislock\\.(spring\\.boot|reactor)\\.internal)\\..*|.*\\$\\$SpringCGLIB.*");
    private static final StackWalker STACK = StackWalker.getInstance(StackWalker.Option.SHOW_HIDDEN_FRAMES);

    private SchedulerStack() {
    }

    /**
     * Tests whether the stack check works with this version of Spring. It registers a dummy job, which makes Spring
     * call the method once. The dummy has no scheduler, and so is never triggered.
     */
    public static boolean recognizesScheduler() {
        var job = new Object() {
            private boolean recognized;

            @Scheduled(fixedDelay = 1)
            Mono<Void> run() {
                recognized = hasOnlyFrameworks();
                return Mono.empty();
            }
        };
        new ScheduledAnnotationBeanPostProcessor().postProcessAfterInitialization(job, "probe");
        return job.recognized;
    }

    /** Whether the scheduler has called this code, with neither application code nor retry advice in between. */
    static boolean hasOnlyFrameworks() {
        return STACK.walk(frames -> leadsToScheduler(frames.map(StackFrame::getClassName)));
    }

    public static boolean leadsToScheduler(Stream<String> callingClasses) {
        return callingClasses.takeWhile(FRAMEWORK_CLASS_NAME.asMatchPredicate())
                .anyMatch(SCHEDULER_CLASS_NAME.asMatchPredicate());
    }

    /**
     * Whether the scheduler has called this method, and not another job that calls it. The stack may contain further
     * proxies and their advice, but a frame with the job's method name must be a proxy's.
     */
    static boolean isTriggering(Method job) {
        return STACK.walk(frames -> {
            List<StackFrame> calls = new ArrayList<>();
            for (Iterator<StackFrame> callers = frames.iterator(); callers.hasNext();) {
                StackFrame frame = callers.next();
                if (SCHEDULER_CLASS_NAME.matcher(frame.getClassName()).matches()) {
                    return !calls.isEmpty() && isOf(job, calls.get(calls.size() - 1))
                            && calls.stream().allMatch(call -> isProxy(call) || !isOf(job, call));
                }
                if (isProxy(frame) || !FRAMEWORK_CLASS_NAME.matcher(frame.getClassName()).matches()) {
                    calls.add(frame);
                }
            }
            return false;
        });
    }

    private static boolean isOf(Method job, StackFrame frame) {
        return frame.getMethodName().equals(job.getName());
    }

    private static boolean isProxy(StackFrame frame) {
        return PROXY_CLASS_NAME.matcher(frame.getClassName()).matches();
    }
}
