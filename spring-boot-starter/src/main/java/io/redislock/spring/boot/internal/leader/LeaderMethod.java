package io.redislock.spring.boot.internal.leader;

import io.redislock.internal.protocol.LockKey;
import io.redislock.spring.boot.Leader;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.internal.LocksNotStartedException;
import io.redislock.spring.boot.internal.coroutine.CoroutineInvocations;
import io.redislock.spring.boot.internal.locked.MethodReflection;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.List;
import java.util.Objects;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import org.springframework.aop.support.AopUtils;
import org.springframework.core.KotlinDetector;
import org.springframework.core.MethodParameter;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.core.annotation.MergedAnnotations.SearchStrategy;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** A {@link Leader} method of a bean whose class, behind any proxy, is {@code type}. */
record LeaderMethod(String beanName, Class<?> type, Method method) {

    static final String DISABLED = "-";

    private static final Pattern QUOTES_OR_SPEL = Pattern.compile("^\\s*[\"'\\p{Pi}\\p{Pf}]|#\\{");
    private static final String COROUTINES_BRIDGE = "kotlinx.coroutines.reactor.MonoKt";
    private static final List<String> TRANSACTIONAL =
            List.of("org.springframework.transaction.annotation.Transactional", "jakarta.transaction.Transactional");

    /** @param placeholders throws an {@code IllegalArgumentException} at an unknown one */
    String resolveKey(UnaryOperator<String> placeholders) {
        try {
            String key = placeholders.apply(annotations().get(Leader.class).getString("value"));
            LockKey.of("", key);
            require(!QUOTES_OR_SPEL.matcher(key).find(), "its key " + key + " is in quotes, or written in SpEL",
                    "Write plain text without quotes, as in @Leader(\"relay\") or @Leader(\"${relay.key}\"). In a "
                            + ".properties file, quotes become part of the value.");
            return key;
        } catch (IllegalArgumentException invalid) {
            throw refusal("its key is invalid: " + invalid.getMessage(),
                    "Write a key, and define each of its placeholders. The key - disables the method.");
        }
    }

    void checkDeclaration() {
        boolean suspends = KotlinDetector.isSuspendingFunction(method);
        require(!Modifier.isStatic(method.getModifiers()), "it is static", "Make it an instance method.");
        require(method.getParameterCount() == (suspends ? 1 : 0), "it has parameters",
                "Remove them, and inject what it needs into the bean. RedisLock.current() gives the term.");
        require(isCoroutine() || Mono.class.isAssignableFrom(method.getReturnType())
                || Flux.class.isAssignableFrom(method.getReturnType()),
                "it returns " + method.getReturnType().getSimpleName(),
                "Return a Mono, a Flux or a Flow, or make it a suspending function.");
        MergedAnnotations own = annotations();
        MergedAnnotations ofClass = MergedAnnotations.from(type, SearchStrategy.TYPE_HIERARCHY);
        require(!own.isPresent(Scheduled.class), "it also has @Scheduled, which would run it on every instance",
                "Remove @Scheduled and repeat the work inside the method, or replace @Leader with @Locked.");
        require(!own.isPresent(Locked.class), "it also has @Locked", "Remove @Locked: a leader holds its key already.");
        require(TRANSACTIONAL.stream().noneMatch(name -> own.isPresent(name) || ofClass.isPresent(name)),
                "it or its class has @Transactional, so one transaction would last for the whole term",
                "Move @Transactional to a method of another bean, and call that for each item.");
        require(!own.isPresent(Async.class) && !ofClass.isPresent(Async.class),
                "it or its class has @Async, so the work would run outside its term",
                "Put @Async only on the methods that need it.");
    }

    /** Returns the work of a term. Each subscription calls the method on {@code bean}, which may be a proxy. */
    Flux<?> workOn(Object bean, @Nullable ClassLoader loader) {
        require(!isCoroutine() || ClassUtils.isPresent(COROUTINES_BRIDGE, loader),
                "it is a coroutine, and Kotlin's bridge to Reactor is missing",
                "Add the dependency org.jetbrains.kotlinx:kotlinx-coroutines-reactor.");
        require(!AopUtils.isCglibProxy(bean) || (method.getModifiers() & (Modifier.PRIVATE | Modifier.FINAL)) == 0,
                "it is private or final, so the bean's proxy cannot pass the call on",
                "Make it overridable: in Kotlin, open.");
        require(!AopUtils.isAopProxy(bean) || !suspendsForNothing(),
                "it returns Nothing, which the bean's proxy cannot handle", "Declare its return type as Unit.");
        require(!AopUtils.isAopProxy(bean) || !KotlinDetector.isSuspendingFunction(method) || !returnsFlow(),
                "it suspends and returns a Flow, which the bean's proxy collects in a coroutine whose end is unknown",
                "Remove the modifier suspend.");
        Method exposed = method.getDeclaringClass().isInstance(bean) ? method
                : ClassUtils.getMethodIfAvailable(bean.getClass(), method.getName(), method.getParameterTypes());
        if (exposed == null) {
            throw refusal("the bean's proxy or wrapper lacks the method",
                    "Declare it in one of the bean's interfaces, or set spring.aop.proxy-target-class=true.");
        }
        ReflectionUtils.makeAccessible(exposed);
        return isCoroutine() ? CoroutineInvocations.invokeInNewCoroutine(exposed, bean)
                : Flux.defer(() -> invoke(exposed, bean));
    }

    /** {@code defer} would throw a fatal error, such as a {@code LinkageError}, instead of signalling it. */
    private static Publisher<?> invoke(Method exposed, Object bean) {
        try {
            return (Publisher<?>) Objects.requireNonNull(exposed.invoke(bean), "The method returned null");
        } catch (ReflectiveOperationException failed) {
            return Mono.error(failed instanceof InvocationTargetException thrown ? thrown.getTargetException() : failed)
                    .hide();
        }
    }

    private boolean isCoroutine() {
        return KotlinDetector.isSuspendingFunction(method) || returnsFlow();
    }

    /** Kotlin compiles that return type to {@code Continuation<?>}, and any other to a wildcard with a lower bound. */
    private boolean suspendsForNothing() {
        return KotlinDetector.isSuspendingFunction(method)
                && method.getGenericParameterTypes()[0].getTypeName().endsWith("Continuation<?>");
    }

    private boolean returnsFlow() {
        return MethodReflection.extendsAny(new MethodParameter(method, -1).getParameterType(),
                List.of("kotlinx.coroutines.flow.Flow"));
    }

    private MergedAnnotations annotations() {
        return MergedAnnotations.from(method, SearchStrategy.TYPE_HIERARCHY);
    }

    void require(boolean condition, String cause, String remedy) {
        if (!condition) {
            throw refusal(cause, remedy);
        }
    }

    LocksNotStartedException refusal(String cause, String remedy) {
        return new LocksNotStartedException("@Leader on " + this + " cannot work: " + cause + ".", remedy, null);
    }

    String name() {
        return ClassUtils.getQualifiedMethodName(method);
    }

    @Override
    public String toString() {
        return name() + " in the bean '" + beanName + "'";
    }
}
