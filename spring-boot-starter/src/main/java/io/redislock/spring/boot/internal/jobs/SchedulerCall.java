package io.redislock.spring.boot.internal.jobs;

import java.lang.reflect.Method;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.core.ReactiveAdapter;
import org.springframework.core.ReactiveAdapterRegistry;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * A call of a locked method by Spring's scheduler, which subscribes to its result for each trigger.
 *
 * <p>A trigger's {@link Tick} encloses all advice, and is passed down to the locking code in the Reactor context.
 * Advice may drop that context. The work would then run without making its claim final, and each instance would repeat
 * it. As a fallback, the lock therefore finds the latest tick through an attribute of the invocation.
 */
public final class SchedulerCall {

    private static final String ATTRIBUTE = SchedulerCall.class.getName();

    private final Method method;
    private final JobEnvironment environment;
    private volatile @Nullable Tick latest;

    private SchedulerCall(Method method, JobEnvironment environment) {
        this.method = method;
        this.environment = environment;
    }

    /** Call this before any advice, on the caller's thread. Returns {@code null} for any caller but the scheduler. */
    public static @Nullable SchedulerCall attachTo(ProxyMethodInvocation call, Method method,
            JobEnvironment environment) {
        SchedulerCall recognized = SchedulerStack.isTriggering(method) ? new SchedulerCall(method, environment) : null;
        call.setUserAttribute(ATTRIBUTE, recognized);
        return recognized;
    }

    /** Returns the tick that this call is running for, or {@code null} if there is none. */
    public static @Nullable Tick findTick(ProxyMethodInvocation call, Method method, ContextView context) {
        return context.hasKey(new TickOf(method)) ? context.get(new TickOf(method))
                : call.getUserAttribute(ATTRIBUTE) instanceof SchedulerCall scheduled ? scheduled.latest : null;
    }

    /**
     * Returns what the scheduler gets in place of the result.
     *
     * @param ticks {@code null} if the job claims none
     */
    public Object around(Object result, @Nullable CronTicks ticks, Mono<CronTicks.Terms> terms) {
        ReactiveAdapter adapter = ReactiveAdapterRegistry.getSharedInstance().getAdapter(result.getClass());
        if (adapter == null) {
            return result;
        }
        Flux<Object> job = Flux.from(adapter.toPublisher(result));
        Flux<Object> triggered = new CancelAfterDrain(ticks == null ? job : forEachTick(job, ticks, terms),
                environment);
        // A tick may run the advice several times, and each run can emit a value, such as a fallback.
        return adapter.fromPublisher(adapter.isMultiValue() ? triggered : triggered.takeLast(1).singleOrEmpty());
    }

    private Flux<Object> forEachTick(Flux<Object> job, CronTicks ticks, Mono<CronTicks.Terms> terms) {
        TickOf key = new TickOf(method);
        Flux<Object> triggered = ticks.trigger(terms, tick -> Flux.defer(() -> {
            latest = tick;
            return job.contextWrite(context -> context.put(key, tick));
        }));
        // There is a tick already if two proxies of the bean lock the method.
        return Flux.deferContextual(context -> context.hasKey(key) ? job : triggered);
    }

    /** The key of a tick in the Reactor context. Another job that this one calls must not find it. */
    private record TickOf(Method job) {
    }
}
