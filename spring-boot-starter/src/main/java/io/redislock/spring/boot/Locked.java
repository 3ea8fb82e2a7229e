package io.redislock.spring.boot;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

import io.redislock.LockOptions;
import io.redislock.spring.boot.internal.locked.LockedArguments;
import org.springframework.aot.hint.annotation.Reflective;

/**
 * Runs a method of a Spring bean while holding a lock. It must return a {@code Mono}, a {@code Flux} or another lazy
 * type that Spring can convert to them, such as {@code Flow}, or be a suspending function.
 *
 * <pre>{@code
 * @Locked("'order:' + #id")
 * Mono<Receipt> pay(String id, Card card) { ... }
 * }</pre>
 *
 * <p>The call itself does nothing. Each subscription waits for the lock, calls the method, and releases the lock when
 * the result completes, fails or is cancelled. Errors, renewal and the loss of the lock are those of
 * {@link io.redislock.reactor.ReactiveRedisLocks#withLock(String, LockOptions, java.util.function.Function) withLock}.
 *
 * <p>A WebFlux handler whose response body is read later, such as a publisher or a file, keeps its lock until that body
 * has been written. A disconnect waits for that body only if it is a {@code Mono}, and a loss aborts the response.
 *
 * <p>With {@code @Transactional} on the same method, a reactive transaction begins when the lock is held, and has ended
 * before the lock is released. A loss also rolls back a JDBC or JPA transaction in the method's coroutine. In a
 * pipeline, run one inside {@code withLockCallable}: if it merely runs on another scheduler, it commits after a loss.
 *
 * <p>With {@code @Scheduled(cron = ..)} on the same method and no minimum hold, one instance runs each tick. If the one
 * that has claimed it declines, stops or dies before the method begins, another takes it over. Any other call of the
 * method is an ordinary locked call.
 *
 * <p>A call from within the same bean does not pass the proxy, and so takes no lock. That fails the startup, unless
 * {@link #suppressWarnings()} allows it.
 *
 * <p>Other advice may defer, repeat or resubscribe to the call: the method runs under the lock or not at all. By
 * default, retries and method security are outside the lock, and caching is inside.
 *
 * <p>A suspending function runs in the coroutine context of its caller, and a {@code Flow} in that of its collector.
 * The lock is released after their {@code finally} blocks, also when they are cancelled.
 *
 * <p>The annotation may also stand on a method of an interface or a superclass, or on an annotation of your own. A
 * mistake in it, or a bean that would run the method unlocked, fails the creation of the bean, which is the start of
 * the application unless the bean is lazy.
 *
 * <p>A key that cannot be made from the arguments fails that call with an {@code IllegalArgumentException}.
 *
 * <p>Durations are written as {@code 30s} or {@code PT30S}, and may be placeholders: {@code ${orders.lock-expiry}}.
 * What is not set is as in {@link io.redislock.reactor.ReactiveRedisLocks#defaults()}.
 */
@Target({ElementType.METHOD, ElementType.ANNOTATION_TYPE})
@Retention(RetentionPolicy.RUNTIME)
@Documented
@Reflective(LockedArguments.class)
public @interface Locked {

    /**
     * {@return the key: an expression in Spring's language, in which {@code #id} is the argument of this name} A key
     * that is always the same stands in quotes of its own: {@code @Locked("'nightly-report'")}. Set either
     * this or {@link #keys()}.
     */
    String value() default "";

    /**
     * {@return several keys, of which all or none are acquired} Each is an expression as in {@link #value()}, and may
     * also yield a collection or an array of keys. A call that yields no key at all fails. See
     * {@link io.redislock.reactor.ReactiveRedisLocks#withLocks(java.util.Collection, LockOptions,
     * java.util.function.Function) withLocks}.
     *
     * <pre>
     * &#64;Locked(keys = {"'account:' + #from", "'account:' + #to"})
     * &#64;Locked(keys = "#ids.!['account:' + #this]")
     * </pre>
     */
    String[] keys() default {};

    /** {@return the name of this kind of lock in metrics, see {@link LockOptions#name(String)}} */
    String name() default "";

    /** {@return how long the lock lasts in Redis unless it is renewed, see {@link LockOptions#expiry}} */
    String expiry() default "";

    /** {@return the longest wait for a busy lock, see {@link LockOptions#waitAtMost}; {@code 0s} for one attempt} */
    String waitAtMost() default "";

    /** {@return the longest time that the work may take, see {@link LockOptions#autoRenew}} */
    String autoRenew() default "";

    /**
     * {@return for jobs: how long others are kept out at least, also when the job ends sooner} It is the period of
     * a job without a cron. A cron job needs none, and claims no ticks if it has one. Nothing waits for it. See
     * {@link LockOptions#holdAtLeast}.
     */
    String atLeast() default "";

    /**
     * {@return for jobs: how long others are kept out after the method has ended, in any way} Nothing waits for it. See
     * {@link LockOptions#holdAfter}.
     */
    String holdAfter() default "";

    /**
     * {@return for jobs: whether to complete empty when the lock is busy, instead of failing} It does not wait
     * either, unless {@link #waitAtMost()} is set: else the job would run once more when the other process is done.
     * A suspending function returns {@code null} then, so its type must be nullable or {@code Unit}.
     *
     * <p>A skipped call counts as a success, even if the call that holds the lock then fails. Do not skip a webhook or
     * a message: its sender would take it as handled, and not repeat it. With {@link #atLeast()} or
     * {@link #holdAfter()}, a retry from outside the lock is skipped too, which hides the failure before it.
     *
     * <p>While locks are unavailable, a run that {@code @Scheduled} triggers fails at first and then once a minute. The
     * runs in between complete empty, so that they do not flood the log.
     */
    boolean skipIfBusy() default false;

    /**
     * {@return whether to issue a fencing token even if the defaults do not} The method reads it from
     * {@link io.redislock.reactor.RedisLock#current()}. See {@link LockOptions#fenced()}.
     */
    boolean fenced() default false;

    /**
     * {@return whether a method that has begun runs to its end after a cancel, even if the defaults do not say so} See
     * {@link LockOptions#finishOnCancel()}.
     *
     * <p>The property {@code redislock.finish-methods-on-cancel} turns this on for every method with at most one
     * result: one that returns a {@code Mono} or another single-valued type, or suspends and returns no stream.
     */
    boolean finishOnCancel() default false;

    /**
     * {@return whether every cancel stops the method at once, even a disconnect or a leader's stop} It overrides both
     * {@code redislock.finish-on-cancel} and {@code redislock.finish-methods-on-cancel}. Set it on a method that ends
     * only when it is cancelled, such as a long poll. Cannot be combined with {@link #finishOnCancel()}. See
     * {@link LockOptions#stopOnCancel()}.
     */
    boolean stopOnCancel() default false;

    /**
     * {@return how many calls may hold the key at a time, from 1 to 1,000} Unless it is set, the key is not a
     * semaphore. Cannot be combined with {@link #readLock()}. See {@link LockOptions#permits(int)}.
     */
    int permits() default Integer.MIN_VALUE;

    /**
     * {@return whether to share the key with other readers} A method that locks the same key without this attribute is
     * a writer. See {@link LockOptions#readLock()}.
     */
    boolean readLock() default false;

    /**
     * {@return whether a call from work that holds the key joins that lease instead of waiting for it} Set it on the
     * inner method. See {@link LockOptions#reentrant()}.
     */
    boolean reentrant() default false;

    /**
     * {@return the findings about this method that are neither to be logged nor to fail the startup or a call, because
     * the code is meant that way} Each message that can be suppressed gives its name, such as {@code self-call} or
     * {@code repeated-job}. {@code self-call} allows the calls on {@code this} that this method receives, and those
     * that it makes to methods with the same key expression.
     */
    String[] suppressWarnings() default {};
}
