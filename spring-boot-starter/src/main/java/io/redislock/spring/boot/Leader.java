package io.redislock.spring.boot;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.springframework.aot.hint.annotation.Reflective;

/**
 * Runs a method of a singleton bean on one instance of the application at a time. The method has no parameters, and
 * suspends or returns a {@code Mono}, a {@code Flux} or a {@code Flow}. What it emits is ignored.
 *
 * <pre>{@code
 * @Leader("relay")
 * Flux<Void> relay() {
 *     return checkpoint.load().flatMapMany(feed::changesAfter).concatMap(change -> locks.withLock("relay",
 *             locks.defaults().reentrant().finishOnCancel(), lock -> publishAndSaveCheckpoint(change)));
 * }
 * }</pre>
 *
 * <p>Each instance is a candidate while its context runs, as with
 * {@link io.redislock.reactor.ReactiveRedisLocks#whileLeader(String, java.util.function.Function) whileLeader} and the
 * default options, under the lock name {@code leader}. The method is called through the bean's proxy for each term,
 * which {@link io.redislock.reactor.RedisLock#current()} gives. It must not block. Coroutines run on
 * {@code Dispatchers.Default}, and keep the key until their {@code finally} blocks have ended.
 *
 * <p>A loss cancels the work, and the instance competes again. If the work fails or completes, the instance first
 * pauses, for a jittered time that doubles from one second up to 30. A term of five seconds resets the pause.
 *
 * <p>The method keeps the JVM alive while its context runs. When that stops, the work is cancelled. A running nested
 * call with a single result still finishes, within the drain timeout, unless it has {@code stopOnCancel}. The key stays
 * taken for two seconds after each term. With {@code InMemoryLocks}, nothing finishes, and the key is free at once.
 *
 * <p>A lazy bean is created at startup, so the return type of its {@code @Bean} method must have the annotated method.
 * Mocks are skipped, but spies are not. With {@code redislock.enabled=false}, every instance runs the method, without a
 * lock or a term.
 *
 * <p>The startup fails if two methods have the same key, if the method also has {@code @Scheduled} or {@link Locked},
 * or if it or its class has {@code @Transactional} or {@code @Async}.
 */
@Target(ElementType.METHOD)
@Retention(RetentionPolicy.RUNTIME)
@Documented
@Reflective
public @interface Leader {

    /**
     * The key that the instances compete for. Unlike that of {@link Locked}, it is plain text, which may contain
     * <code>${placeholders}</code>. The key {@code -} disables the method.
     *
     * @return the key, without the configured prefix
     */
    String value();
}
