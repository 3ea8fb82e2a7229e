package io.redislock.spring.boot.internal.audit;

import io.redislock.spring.boot.internal.Findings;
import io.redislock.spring.boot.internal.Mistake;
import io.redislock.spring.boot.internal.StartupMistakes;
import io.redislock.spring.boot.internal.advice.MockDetector;
import io.redislock.spring.boot.internal.locked.LockedAdviceChainFactory;
import io.redislock.spring.boot.internal.locked.LockedAnnotationDeclaration;
import io.redislock.spring.boot.internal.locked.LockedMethods;
import io.redislock.spring.boot.internal.locked.LockedReturnTypeChecks;
import io.redislock.spring.boot.internal.locked.MethodReflection;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.springframework.aop.framework.AdvisedSupport;
import org.springframework.aot.AotDetector;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.SpringBootVersion;
import org.springframework.core.NativeDetector;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.MergedAnnotation;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.core.annotation.MergedAnnotations.SearchStrategy;
import org.springframework.stereotype.Controller;
import org.springframework.util.ClassUtils;

/** Finds the mistakes that show only in the bean of a {@code @Locked} method, and that its author may intend. */
final class LockedBeanChecks {

    private static final String PUBLICATION_REGISTRY =
            "org.springframework.modulith.events.core.EventPublicationRegistry";

    private final ConfigurableListableBeanFactory beans;
    private final StartupMistakes refusals;
    private final Set<Class<?>> examinedClasses = ConcurrentHashMap.newKeySet();
    private final Map<Method, Findings> findingsByMethod = new ConcurrentHashMap<>();
    // These maps name the controller and the declarative HTTP client that have a locked method. If both inherit the
    // same one, the controller would wait for the lock that its client holds. Any generated JDK proxy counts as such a
    // client.
    private final Map<Method, String> controllers = new ConcurrentHashMap<>();
    private final Map<Method, String> clients = new ConcurrentHashMap<>();

    LockedBeanChecks(ConfigurableListableBeanFactory beans, StartupMistakes refusals) {
        this.beans = beans;
        this.refusals = refusals;
    }

    Set<Method> lockedMethods() {
        return findingsByMethod.keySet();
    }

    private Findings findingsOf(LockedAnnotationDeclaration lock) {
        return findingsByMethod.computeIfAbsent(lock.method(), method -> new Findings(method, lock.locked(), refusals));
    }

    /**
     * A class that has passed is not examined again, so further instances of a prototype bean add little cost.
     *
     * @param annotated the class of the innermost layer that has locked methods. For a repository, that is a proxy.
     */
    void check(String name, BeanProxyLayers bean, Class<?> annotated) {
        if (bean.delegatesToAnotherBean()) {
            return;
        }
        beans.getBean(LockedMethods.BEAN_NAME, LockedMethods.class).checkJobsOfBean(name, annotated,
                () -> bean.layers().stream().anyMatch(MockDetector::isMock));
        Class<?> type = ClassUtils.getUserClass(annotated);
        if (examinedClasses.contains(type)) {
            return;
        }
        boolean generated = Proxy.isProxyClass(type);
        Map<Method, LockedAnnotationDeclaration> locks = LockedAnnotationDeclaration.findAllIn(type);
        for (LockedAnnotationDeclaration lock : locks.values()) {
            if (generated || AnnotatedElementUtils.hasAnnotation(type, Controller.class)) {
                (generated ? clients : controllers).put(lock.annotatedMethod(), name);
                warnIfClientAndControllerLock(lock);
            }
            MessageListenerCheck.check(lock.method(), findingsOf(lock));
            checkEventListener(lock);
            bean.proxyConfigurations().filter(AdvisedSupport::isFrozen)
                    .map(proxy -> proxy.getInterceptorsAndDynamicInterceptionAdvice(lock.method(), type))
                    .forEach(advice -> LockedAdviceChainFactory.checkLockIsOutermost(advice, findingsOf(lock)));
            if (!generated && isAnnotationHiddenFromAot(name, type, lock)) {
                findingsOf(lock).report(Mistake.NATIVE_IMAGE, "the declared type of the bean '" + name + "' does not "
                        + "show the annotation, so a native image would run the method without its lock",
                        "Let the @Bean method return " + type.getSimpleName() + ".");
            }
        }
        if (SpringBootVersion.getVersion().startsWith("3.")) {
            checkKotlinResults(bean.layers().get(0) instanceof Proxy proxy ? proxy.getClass().getInterfaces()
                    : new Class<?>[] {type}, locks.values().stream().map(this::findingsOf).toList());
        }
        if (!NativeDetector.inNativeImage()) {
            checkCallsOnThis(type, !(bean.layers().get(0) instanceof Proxy), locks);
        }
        examinedClasses.add(type);
    }

    /** Modulith's registry tracks only the listeners that run after a commit. */
    private void checkEventListener(LockedAnnotationDeclaration lock) {
        MergedAnnotation<?> listener = MergedAnnotations.from(lock.method(), SearchStrategy.TYPE_HIERARCHY)
                .get("org.springframework.transaction.event.TransactionalEventListener");
        if (listener.isPresent() && listener.getValue("phase").orElseThrow().toString().equals("AFTER_COMMIT")
                && !OptionalBeans.namesOf(beans, PUBLICATION_REGISTRY).isEmpty()) {
            findingsOf(lock).report(Mistake.LOST_EVENT, "Spring Modulith marks an event complete without waiting for "
                    + "the listener's result, so the event is lost if the lock is busy", "Remove @Locked, make it a "
                    + "void @Async listener, and call BlockingLocks.of(locks).runWithLock(key, lock -> work()) in it.");
        }
    }

    /** The proxy intercepts the functions without a lock too, so any annotation of the bean can allow them. */
    private static void checkKotlinResults(Class<?>[] proxiedTypes, List<Findings> locks) {
        List<String> functions = Stream.of(proxiedTypes).map(Class::getMethods).flatMap(Stream::of)
                .filter(MethodReflection::isOverridable).filter(LockedReturnTypeChecks::suspendsForKotlinResult)
                .map(function -> function.getName().replaceFirst("-.*", "")).sorted().toList();
        if (!functions.isEmpty() && locks.stream().noneMatch(lock -> lock.isSuppressed(Mistake.KOTLIN_RESULT))) {
            locks.stream().findFirst().ifPresent(lock -> lock.report(Mistake.KOTLIN_RESULT, "on Spring Boot 3, the "
                    + "bean's proxy can turn a failed kotlin.Result of " + functions + " into a success",
                    "Return the plain value, and let the caller use runCatching, or upgrade to Spring Boot 4."));
        }
    }

    /**
     * Besides the calls in the source, there are those of bridge methods. If a Kotlin override has a value class in
     * place of a type parameter, it gets another name than its bridge. Spring takes the two for unrelated methods, so
     * an annotation on one does not lock the calls of the other.
     *
     * @param subclassed whether the proxy is a subclass. Any other can be called only through its interfaces.
     */
    private void checkCallsOnThis(Class<?> type, boolean subclassed, Map<Method, LockedAnnotationDeclaration> locks) {
        SelfInvocationFinder finder = new SelfInvocationFinder(type, subclassed, locks.values());
        finder.findSelfCalls().forEach(this::reportSelfCall);
        finder.findRenamedOverrides().forEach((bridge, override) -> {
            // Spring would resolve the bridge to any overload that has its name.
            var generic = locks.values().stream().filter(lock -> hasSameSignature(lock.annotatedMethod(), bridge))
                    .findFirst().orElse(null);
            var direct = locks.get(LockedAnnotationDeclaration.findMostSpecificMethod(override, type));
            var only = generic == null ? direct : direct == null && subclassed ? generic : null;
            if (only != null) {
                findingsOf(only).report(Mistake.SELF_CALL, "the override in " + type.getSimpleName() + " has a value "
                        + "class in place of a type parameter, so " + (generic == null
                                ? "calls through the generic supertype" : "direct calls of that override")
                        + " run without the lock", "Lock in the function's body instead.");
            }
        });
    }

    private void reportSelfCall(SelfInvocationFinder.SelfCall call) {
        String finding = (call.caller() instanceof Method caller ? ClassUtils.getQualifiedMethodName(caller)
                : "the constructor of " + call.caller().getName()) + " calls it on this, not through the proxy, so it ";
        String throughProxy = "Move it to another bean, or call it on an injected @Lazy reference to this bean.";
        String withoutAnnotation = " For code that already has the lock, move the work to a method without @Locked, "
                + "and call that.";
        LockedAnnotationDeclaration held = call.callersLock();
        Findings called = findingsOf(call.lock());
        if (held == null) {
            called.report(Mistake.SELF_CALL, finding + "runs without its lock", throughProxy
                    + " If the caller always means the same key, give it the same @Locked." + withoutAnnotation);
            return;
        }
        finding += "runs under the caller's lock on " + held.normalizedKeyExpressions() + ". With the arguments that "
                + "it is given, its own " + call.lock().normalizedKeyExpressions() + " may be another lock, which it "
                + "does not take";
        String remedy = throughProxy + " If the keys can be equal, also set reentrant = true on it, or the call waits "
                + "for its own caller. Or add its key to the caller's keys, with options at least as strict, and pass "
                + "on the caller's own parameters unchanged." + withoutAnnotation;
        if (held.normalizedKeyExpressions().containsAll(call.lock().normalizedKeyExpressions())) {
            called.reportCall(findingsOf(held), Mistake.SELF_CALL, finding, remedy);
        } else {
            called.report(Mistake.SELF_CALL, finding,
                    remedy + " The caller's suppressWarnings covers only methods with the same key expression.");
        }
    }

    private static boolean hasSameSignature(Method one, Method other) {
        return one.getName().equals(other.getName())
                && Arrays.equals(one.getParameterTypes(), other.getParameterTypes());
    }

    /** In a circular reference, Spring registers the unproxied object as a job or listener. */
    void checkCircularBean(String name, Class<?> type) {
        for (LockedAnnotationDeclaration lock : LockedAnnotationDeclaration.findAllIn(type).values()) {
            new UnproxiedJobOrListener(type, beans).annotationsThatCall(lock.annotatedMethod()).forEach(annotation ->
                    findingsOf(lock).report(Mistake.CIRCULAR_LISTENER, "the bean '" + name + "' is in a circular "
                            + "reference, so " + annotation + " would call it without its proxy",
                            "Add @Lazy where the bean is injected, or move the method to another bean."));
        }
    }

    private void warnIfClientAndControllerLock(LockedAnnotationDeclaration lock) {
        String controller = controllers.get(lock.annotatedMethod());
        String client = clients.get(lock.annotatedMethod());
        if (controller != null && client != null) {
            findingsOf(lock).report(Mistake.HTTP_CLIENT,
                    "the controller '" + controller + "' and the client '"
                    + client + "' both inherit the annotation, so the server waits for the lock that its caller holds",
                    "Move @Locked from the interface to the controller.");
        }
    }

    /**
     * Ahead-of-time processing registers reflection hints only for a bean's declared type, so a native image would miss
     * an annotation that is only on the implementation. The check runs only on a JVM with
     * {@code spring.aot.enabled=true}.
     */
    private boolean isAnnotationHiddenFromAot(String name, Class<?> type, LockedAnnotationDeclaration lock) {
        Class<?> declared = AotDetector.useGeneratedArtifacts() && !NativeDetector.inNativeImage()
                && beans.containsBeanDefinition(name) ? beans.getBeanDefinition(name).getResolvableType().resolve()
                : null;
        return declared != null && declared.isAssignableFrom(type)
                && !lock.annotatedMethod().getDeclaringClass().isAssignableFrom(declared);
    }
}
