package io.redislock.spring.boot.internal.coroutine;

import io.redislock.reactor.internal.work.SubscriberChain;
import io.redislock.reactor.internal.work.WorkTracker;
import io.redislock.spring.boot.internal.HiddenFields;
import java.lang.reflect.Field;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import kotlin.Unit;
import kotlinx.coroutines.DelayKt;
import kotlinx.coroutines.Dispatchers;
import kotlinx.coroutines.Job;
import kotlinx.coroutines.reactor.MonoKt;
import kotlinx.coroutines.reactor.ReactorFlowKt;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import org.reactivestreams.Subscription;
import org.springframework.util.ReflectionUtils;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.MonoSink;
import reactor.util.context.ContextView;

/**
 * Makes a rollback wait for the coroutine of {@code executeAndAwait} or {@code Flow.transactional}. Spring has chosen
 * that coroutine's context before the operator sees it, so it cannot get a {@link CoroutineEndWatcher}. Its job is
 * taken from the subscription instead. If none is found, the rollback does not wait.
 */
public final class SubscribedCoroutines {

    private volatile @Nullable Subscription subscription;
    private volatile @Nullable Job job;

    private SubscribedCoroutines() {
    }

    /** Subscribe to the result only once. The coroutine is registered before a cancel returns. */
    public static Flux<Object> trackAfterCancel(Publisher<?> body, ContextView context) {
        SubscribedCoroutines source = new SubscribedCoroutines();
        return Flux.<Object>from(body)
                .doOnSubscribe(subscription -> source.subscription = subscription)
                // A cancel clears the links that lead to the job.
                .doOnCancel(() -> source.job = jobOf(findSource(source.subscription)))
                .doFinally(end -> source.registerIfCancelled(context));
    }

    /** Tries both kinds of body. A hook or an agent that hides the source does not count as a failure. */
    public static boolean findsJobs() {
        return Stream.of(MonoKt.mono(Dispatchers.getUnconfined(), (scope, next) -> DelayKt.awaitCancellation(next)),
                ReactorFlowKt.asFlux((collector, next) -> DelayKt.awaitCancellation(next))).allMatch(body -> {
                    AtomicReference<Subscription> seen = new AtomicReference<>();
                    Disposable running = Flux.from(body).doOnSubscribe(seen::set).subscribe();
                    Object source = findSource(seen.get());
                    boolean found = source == null || jobOf(source) != null
                            || !source.getClass().getName().matches("(reactor|kotlinx)\\..*");
                    running.dispose();
                    return found;
                });
    }

    /** A job that the cancel has not reached, as behind {@code share()}, may never end. */
    private void registerIfCancelled(ContextView context) {
        Job found = job;
        if (found != null && found.isCancelled()) {
            Disposable registration = WorkTracker.registerCoroutine(context);
            found.invokeOnCompletion(cause -> {
                registration.dispose();
                return Unit.INSTANCE;
            });
            if (found instanceof Subscription flow) {
                flow.request(1); // A flow's job starts at the first request, and cannot complete before that.
            }
        }
    }

    private static @Nullable Object findSource(@Nullable Subscription subscription) {
        return subscription == null ? null : SubscriberChain.UPSTREAM.walkUntil(subscription,
                link -> link instanceof MonoSink<?> || link instanceof Job);
    }

    /** The subscription to a flow is its job. That to {@code mono { }} is a sink, which disposes of the job. */
    private static @Nullable Job jobOf(@Nullable Object source) {
        Object job = source instanceof MonoSink<?>
                ? read(HiddenFields.SINK_ON_DISPOSE, read(HiddenFields.SINK_CALLBACKS, source)) : source;
        return job instanceof Job found ? found : null;
    }

    private static @Nullable Object read(@Nullable Field field, @Nullable Object owner) {
        return field != null && field.getDeclaringClass().isInstance(owner) ? ReflectionUtils.getField(field, owner)
                : null;
    }
}
