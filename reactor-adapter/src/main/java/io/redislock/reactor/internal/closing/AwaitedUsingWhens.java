package io.redislock.reactor.internal.closing;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.reactor.internal.work.CallerLookup;
import io.redislock.reactor.internal.work.ReactorUsingWhen;
import io.redislock.reactor.internal.work.SubscriberChain;
import io.redislock.reactor.internal.work.WorkKind;
import java.util.ArrayList;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BooleanSupplier;
import reactor.util.context.ContextView;

/**
 * The subscriptions to Reactor's {@code Mono.usingWhen} for which a drain waits, and whose further calls it therefore
 * admits. Such a call has no scope in its context, but its subscribers lead to that of the {@code usingWhen}.
 *
 * <p>Nothing is recorded while the locks are open. To miss no lease, closing first calls {@link #startRecording}, then
 * adds the leases that are held, and only then begins the drain.
 */
public final class AwaitedUsingWhens {

    /** It starts small, because it usually stays empty. */
    @GuardedBy("this")
    private final Map<Object, BooleanSupplier> awaitedBySubscriber = new IdentityHashMap<>(1);
    private volatile boolean recording;
    private volatile boolean admittedAny;

    public void startRecording() {
        recording = true;
    }

    /** Returns whether the drain has admitted a call of theirs. It admits no more. */
    synchronized boolean stopRecording() {
        recording = false;
        awaitedBySubscriber.clear();
        return admittedAny;
    }

    /** A resource may acquire several locks, and a retry has the same subscriber, so entries add up. */
    public void add(ReactorUsingWhen usingWhen, BooleanSupplier awaited) {
        Object subscriber = recording && usingWhen.kind() == WorkKind.SINGLE_RESULT ? usingWhen.subscriber() : null;
        if (subscriber != null) {
            synchronized (this) {
                awaitedBySubscriber.merge(subscriber, () -> usingWhen.hasResource() && awaited.getAsBoolean(),
                        (earlier, later) -> earlier.getAsBoolean()
                                ? () -> later.getAsBoolean() || earlier.getAsBoolean() : later);
            }
        }
    }

    /** Returns the recorded subscribers that a call leads to. It runs the application's code, so hold no monitor. */
    public List<Object> findAround(ContextView call, Object subscriber) {
        if (!recording || isEmpty()) {
            return List.of();
        }
        List<Object> chain = new ArrayList<>();
        Object last = SubscriberChain.DOWNSTREAM.walkUntil(CallerLookup.findFirst(call, subscriber), link -> {
            chain.add(link);
            return false;
        });
        chain.add(last);
        return recordedAmong(chain);
    }

    /** Admits a call if the drain still waits for a {@code usingWhen} around it. That can prolong the drain. */
    public boolean tryAdmit(List<Object> around) {
        boolean admitted = !around.isEmpty() && around.stream().anyMatch(this::isAwaited);
        if (admitted) {
            admittedAny = true;
        }
        return admitted;
    }

    /** Combines {@link #findAround} and {@link #tryAdmit(List)}. */
    public boolean tryAdmit(ContextView call, Object subscriber) {
        return tryAdmit(findAround(call, subscriber));
    }

    private synchronized boolean isEmpty() {
        return awaitedBySubscriber.isEmpty();
    }

    private synchronized List<Object> recordedAmong(List<Object> chain) {
        Set<Object> recorded = awaitedBySubscriber.keySet();
        return chain.stream().filter(recorded::contains).toList();
    }

    private synchronized boolean isAwaited(Object subscriber) {
        BooleanSupplier awaited = awaitedBySubscriber.get(subscriber);
        return awaited != null && awaited.getAsBoolean();
    }
}
