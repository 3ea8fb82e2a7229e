package io.redislock.spring.boot.internal.leader;

import io.redislock.spring.boot.Leader;
import io.redislock.spring.boot.internal.LocksNotStartedException;
import io.redislock.spring.boot.internal.StartupMistakes;
import io.redislock.spring.boot.internal.advice.MockDetector;
import io.redislock.spring.boot.internal.advice.ProxyIntrospection;
import io.redislock.spring.boot.internal.locked.LockedAnnotationDeclaration;
import io.redislock.spring.boot.internal.locked.MethodReflection;
import java.lang.reflect.Method;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.BeanFactoryUtils;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.env.Environment;

/**
 * Finds the {@link Leader} methods of a context. It reads the declared types of the beans that do not exist yet. As a
 * post-processor, it also sees each bean's real class, which a declared type or a wrapper can hide.
 */
public final class LeaderFinder implements BeanPostProcessor {

    private final Map<Class<?>, List<Method>> methodsByClass = new ConcurrentHashMap<>();
    private final Map<String, Class<?>> createdClasses = new ConcurrentHashMap<>();
    private final ConfigurableListableBeanFactory beans;
    private final Environment environment;
    private volatile @Nullable List<LeaderMethod> foundAtStartup;

    public LeaderFinder(ConfigurableListableBeanFactory beans, Environment environment) {
        this.beans = beans;
        this.environment = environment;
    }

    @Override
    public Object postProcessBeforeInitialization(Object bean, @Nullable String name) {
        if (name != null && beans.containsBeanDefinition(name) && !methodsOf(bean.getClass()).isEmpty()) {
            createdClasses.put(name, bean.getClass());
            List<LeaderMethod> found = foundAtStartup;
            if (found != null && !MockDetector.isMockButNoSpy(bean)) {
                leadersOf(name).forEach(method -> method.require(
                        found.contains(method) || method.resolveKey(this::resolve).equals(LeaderMethod.DISABLED),
                        "the bean was created after the startup, and its declared type hid the method",
                        "Make it a singleton, and let its @Bean method return " + bean.getClass().getName() + "."));
            }
        }
        return bean;
    }

    /** Creates the lazy beans among the leaders, and reports all mistakes in one exception. */
    List<Candidacy> findCandidacies() {
        Map<String, Candidacy> byKey = new LinkedHashMap<>();
        StartupMistakes refusals = new StartupMistakes();
        List<LeaderMethod> found = List.of();
        // Creating a lazy leader can reveal others among its dependencies.
        for (List<LeaderMethod> all = findAll(); !all.equals(found); found = all, all = findAll()) {
            byKey.clear();
            for (LeaderMethod method : all) {
                try {
                    addCandidacy(method, byKey);
                } catch (LocksNotStartedException mistake) {
                    refusals.add(mistake);
                }
            }
        }
        refusals.endStartup();
        foundAtStartup = found;
        return List.copyOf(byKey.values());
    }

    private void addCandidacy(LeaderMethod method, Map<String, Candidacy> byKey) {
        String name = method.beanName();
        if (!createdClasses.containsKey(name) && beans.containsSingleton(name) && !beans.isFactoryBean(name)
                && MockDetector.mayBeTestBeanOverride(beans, name)) {
            return;
        }
        method.checkDeclaration();
        method.require(beans.isSingleton(name), "the bean is not a singleton", "Move the method to a singleton bean.");
        String key = method.resolveKey(this::resolve);
        if (key.equals(LeaderMethod.DISABLED)) {
            return;
        }
        Object bean = beans.getBean(name);
        if (ProxyIntrospection.unwrapLayers(bean).stream().anyMatch(MockDetector::isMockButNoSpy)) {
            return;
        }
        Candidacy other =
                byKey.putIfAbsent(key, new Candidacy(method, key, method.workOn(bean, beans.getBeanClassLoader())));
        // One object may be a bean under several names.
        if (other != null && (beans.getBean(other.method().beanName()) != bean
                || !other.method().method().equals(method.method()))) {
            throw method.refusal(other.method() + " has the same key " + key + ", so only one of them would run",
                    "Give each method its own key.");
        }
    }

    /** Resolves as for {@code @Value}, which may leave an unknown placeholder for the environment to refuse. */
    private String resolve(String text) {
        String resolved = Objects.requireNonNullElse(beans.resolveEmbeddedValue(text), "");
        return environment.resolveRequiredPlaceholders(resolved);
    }

    private List<LeaderMethod> findAll() {
        return Stream.of(beans.getBeanNamesForType(Object.class, true, false))
                .map(BeanFactoryUtils::transformedBeanName).distinct().flatMap(this::leadersOf).toList();
    }

    private Stream<LeaderMethod> leadersOf(String name) {
        Class<?> type = createdClasses.containsKey(name) ? createdClasses.get(name) : beans.getType(name, false);
        return type == null ? Stream.empty()
                : methodsOf(type).stream().map(method -> new LeaderMethod(name, type, method));
    }

    private List<Method> methodsOf(Class<?> beanClass) {
        return methodsByClass.computeIfAbsent(beanClass, type -> MethodReflection.allMethodsInHierarchy(type).stream()
                .filter(LeaderFinder::isAnnotated)
                .filter(method -> !MethodReflection.isCompilerGenerated(method))
                .map(method -> LockedAnnotationDeclaration.findMostSpecificMethod(method, type)).distinct().toList());
    }

    /** Spring accepts a bean whose annotations name a missing class, and ignores all annotations of that method. */
    private static boolean isAnnotated(Method method) {
        try {
            return method.isAnnotationPresent(Leader.class);
        } catch (LinkageError unreadable) {
            return false;
        }
    }
}
