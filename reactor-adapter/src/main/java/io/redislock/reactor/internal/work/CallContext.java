package io.redislock.reactor.internal.work;

import java.util.Objects;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * What a call is part of. It travels in the Reactor context, because that passes through any decorator of the locks,
 * unlike an argument or an interface on the handle.
 *
 * @param work the innermost work whose context the call has inherited, which may have ended
 * @param acquiringFor the work that the lock is wanted for; {@code null} for a bare {@code acquire}
 * @param owned whether that work is a {@code RedisLock.usingWhen}, which releases the lock even if it never gets it
 * @param part present if the key is one of several
 * @param priority whether the call is admitted like nested work, because its caller holds keys or was admitted before
 * @param forRunningWork whether running work waits for the call from outside, so that a drain must admit it
 */
public record CallContext(@Nullable WorkScope work, @Nullable WorkScope acquiringFor, boolean owned,
        @Nullable Part part, boolean priority, boolean forRunningWork) {

    private static final CallContext ALONE = new CallContext(null, null, false, null, false, false);

    /** The acquisition of one of several keys, as the engine sees it. */
    public interface Part {

        /** The engine serves this part, and will call {@link #waits}. */
        void servedBy(Engine engine);

        /** The wait for the key begins, or the key was found busy for the last time. */
        void waits();

        /** Releases all parts, and then ends the whole acquisition as this does: empty or with an error. */
        void giveUpAll(Mono<?> with);
    }

    /** The work has a key of its own, so that it can be found in a context that was merged with another. */
    public static CallContext of(ContextView context) {
        CallContext call = Objects.requireNonNull(context.getOrDefault(CallContext.class, ALONE));
        WorkScope work = WorkScope.current(context);
        return work == call.work ? call
                : new CallContext(work, call.acquiringFor, call.owned, call.part, call.priority, call.forRunningWork);
    }

    /** The {@link #work}, or else that of the blocking function that is running on this thread. */
    public @Nullable WorkScope workOrBlocking() {
        return work == null ? BlockedThread.scopeOfThisThread() : work;
    }

    /** The innermost work around the call that is still running; {@code null} if there is none. */
    public @Nullable WorkScope enclosing() {
        return WorkScope.firstRunning(acquiringFor == null ? workOrBlocking() : acquiringFor.outer());
    }

    /** Whether the call, on this thread, is part of running work. A leader's next job is not. */
    public boolean isNested() {
        WorkScope scope = enclosing();
        while (scope != null && scope.isTerm()) {
            scope = WorkScope.firstRunning(scope.outer());
        }
        return scope != null || forRunningWork || BlockedThread.scopeOfThisThread() != null;
    }

    /** Whether the lock is wanted by a candidate for leader. */
    public boolean isForTerm() {
        return acquiringFor != null && acquiringFor.isTerm();
    }

    static Context acquiring(Context caller, WorkScope scope) {
        CallContext call = of(caller);
        return new CallContext(call.work, scope, false, call.part, call.priority, call.forRunningWork).in(caller);
    }

    public static Context asOwned(Context acquiring) {
        CallContext call = of(acquiring);
        return new CallContext(call.work, call.acquiringFor, true, call.part, call.priority, call.forRunningWork)
                .in(acquiring);
    }

    /** The context for code whose locks are its own, even inside the acquisition of a {@code RedisLock.usingWhen}. */
    public static Context unowned(Context caller) {
        CallContext call = of(caller);
        return !call.owned ? caller
                : new CallContext(call.work, null, false, call.part, call.priority, call.forRunningWork).in(caller);
    }

    public static Context asPart(Context caller, Part part) {
        CallContext call = of(caller);
        return new CallContext(call.work, call.acquiringFor, call.owned, part, call.priority, call.forRunningWork)
                .in(caller);
    }

    public static Context withPriority(Context caller) {
        CallContext call = of(caller);
        return new CallContext(call.work, call.acquiringFor, call.owned, call.part, true, call.forRunningWork)
                .in(caller);
    }

    /** The context for a call that neither keeps the caller's locks nor ends with them. */
    public static Context detached(Context caller, boolean forRunningWork) {
        CallContext call = of(caller);
        return new CallContext(null, null, false, call.part, call.priority, call.forRunningWork || forRunningWork)
                .in(caller.delete(WorkScope.class));
    }

    /** The context of work, whose calls are nested only for as long as it runs. */
    static Context within(Context caller, WorkScope scope) {
        Context unowned = unowned(caller);
        CallContext call = of(unowned);
        Context work = unowned.put(WorkScope.class, scope);
        return call.forRunningWork
                ? new CallContext(scope, call.acquiringFor, false, call.part, call.priority, false).in(work) : work;
    }

    private Context in(Context caller) {
        return caller.put(CallContext.class, this);
    }
}
