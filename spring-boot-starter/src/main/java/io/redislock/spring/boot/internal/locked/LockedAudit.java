package io.redislock.spring.boot.internal.locked;

import java.lang.reflect.Method;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
import java.util.stream.Stream;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.time.Log;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.internal.LocksNotStartedException;
import io.redislock.spring.boot.internal.advice.Proxies;
import io.redislock.spring.boot.internal.locked.WrittenLocks.Refusal;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.framework.AopInfrastructureBean;
import org.springframework.beans.factory.BeanFactoryUtils;
import org.springframework.beans.factory.FactoryBean;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.AutowireCapableBeanFactory;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.config.SmartInstantiationAwareBeanPostProcessor;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ApplicationListener;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.event.ContextRefreshedEvent;
import org.springframework.core.Ordered;

/**
 * Fails the creation of a bean that would run a {@link Locked} method without its lock. What can be right is left to
 * {@link Doubts}.
 *
 * <p>It is {@link AopInfrastructureBean} so that Spring leaves it out, together with the auto-proxy creator, when it
 * creates the bare target of a proxy that exists already.
 */
public final class LockedAudit implements SmartInstantiationAwareBeanPostProcessor, SmartInitializingSingleton,
        ApplicationListener<ContextRefreshedEvent>, AopInfrastructureBean, Ordered {

    public static final String BEAN_NAME = "redisLockAudit";
    /** The name of a bean that exists if the auto-configuration of the locks is excluded. */
    public static final String EXCLUDED = "redisLockAutoConfigurationExcluded";

    private final WrittenLocks written = new WrittenLocks();
    /** Beans in creation that have locked methods, in case a post-processor hides them in a wrapper. */
    private final Map<String, Class<?>> created = new ConcurrentHashMap<>();
    /** Beans in a circular reference. Their proxy is made early, and later callbacks get the bare object. */
    private final Set<String> exposedEarly = ConcurrentHashMap.newKeySet();
    /** Beans with locked methods that have passed while the application starts. */
    private final Map<String, Passed> passed = new ConcurrentHashMap<>();
    private final ConfigurableListableBeanFactory beans;
    private final boolean enabled;
    private final Doubts doubts;
    private volatile @Nullable Boolean on;
    /** Until then, the locks bean may still be registered. */
    private volatile boolean started;

    private record Passed(ExposedBean bean, Method method) {
    }

    public LockedAudit(ConfigurableListableBeanFactory beans, boolean enabled) {
        this.beans = beans;
        this.enabled = enabled;
        this.doubts = new Doubts(beans);
    }

    /** Directly after the proxy is made and its chains are installed, before anything can hide it. */
    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE + 2;
    }

    @Override
    public Object getEarlyBeanReference(Object bean, String name) {
        exposedEarly.add(name);
        audit(name, bean, null);
        return bean;
    }

    /** An object that is passed to the post-processors by hand may have no name. */
    @Override
    public Object postProcessBeforeInitialization(Object bean, @Nullable String name) {
        if (enabled && name != null && hasLocks(bean.getClass())) {
            created.put(name, bean.getClass());
        }
        return bean;
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, @Nullable String name) {
        if (name == null) {
            return bean;
        }
        Class<?> original = created.remove(name);
        if (exposedEarly.remove(name)) {
            checkBareCallers(name, bean);
        } else if (!name.endsWith(AutowireCapableBeanFactory.ORIGINAL_INSTANCE_SUFFIX)) { // no bean, such as a test
            audit(name, bean, original);
        }
        return bean;
    }

    /** The post-processors of schedules and listeners get the bare object too, and would call that. */
    private void checkBareCallers(String name, Object bare) {
        Class<?> type = bare.getClass();
        if (!enabled || !hasLocks(type) || !areLocksOn()) {
            return;
        }
        String remedy = "Add @Lazy where the bean is injected, or move the method to another bean.";
        for (LockedDeclaration lock : LockedDeclaration.in(type).values()) {
            BareCaller.of(lock.annotated(), type, beans).forEach(caller -> {
                String cause = "the bean is in a circular reference, so " + caller.annotation()
                        + (caller.certain() ? " would" : " may") + " call it without its proxy";
                if (caller.certain()) {
                    refuseUnlessMock(name, new ExposedBean(List.of(bare)), new Refusal(lock.method(), cause, remedy));
                } else {
                    doubts.about(lock).doubt(LockedWarnings.LISTENER, cause, remedy);
                }
            });
        }
    }

    /**
     * An application that excludes the auto-configuration and defines no locks has switched them off. That is decided
     * at the first bean with a locked method, when the definitions that tests add are there too.
     */
    public boolean areLocksOn() {
        if (on == null) {
            on = !beans.containsLocalBean(EXCLUDED) || hasLocksBean();
            if (!on) {
                Log.of(Locked.class).warnCaller("Locks are off, because RedisLockAutoConfiguration is excluded and "
                        + "there is no ReactiveRedisLocks bean: @Locked methods run without a lock.");
            }
        }
        return Boolean.TRUE.equals(on);
    }

    private boolean hasLocksBean() {
        return BeanFactoryUtils.beanNamesForTypeIncludingAncestors(beans, ReactiveRedisLocks.class).length > 0;
    }

    /** Also reaches the singletons that no post-processor has seen: the ready-made ones and the early ones. */
    @Override
    public void afterSingletonsInstantiated() {
        if (!enabled) {
            return;
        }
        forEachSingleton(beans, this::auditFinished);
        if (Boolean.FALSE.equals(on) && hasLocksBean()) {
            throw new LocksNotStartedException("@Locked cannot work: RedisLockAutoConfiguration is excluded, and the "
                    + "ReactiveRedisLocks bean was registered after beans that need it.",
                    "Define it with a @Bean method, or remove the exclusion.", null);
        }
        started = true;
        passed.forEach(this::requireLocksBean);
        passed.clear();
    }

    /** Post-processors serve one context. This reaches the parents and children that have no audit of their own. */
    @Override
    public void onApplicationEvent(ContextRefreshedEvent event) {
        for (ApplicationContext next = event.getApplicationContext(); next != null; next = next.getParent()) {
            if (enabled && next instanceof ConfigurableApplicationContext other && other.isActive()
                    && !other.containsLocalBean(BEAN_NAME)) {
                forEachSingleton(other.getBeanFactory(), (name, bean) -> audit(name, bean, null));
            }
        }
    }

    private void forEachSingleton(ConfigurableListableBeanFactory owner, BiConsumer<String, Object> action) {
        for (String name : owner.getSingletonNames()) {
            Object bean = owner.getSingleton(name);
            if (bean != null) {
                action.accept(name, bean);
            }
            if (bean instanceof FactoryBean<?> factory && hasLocks(owner.getType(name, false))
                    && factory.isSingleton()) {
                action.accept(name, owner.getBean(name));
            }
        }
    }

    private boolean hasLocks(@Nullable Class<?> type) {
        return type != null && !written.in(type).isEmpty();
    }

    /** A wrapper that has hidden a bean since it passed is taken to call the proxy that it was given. */
    private void auditFinished(String name, Object bean) {
        Passed before = passed.get(name);
        if (before == null ? !Mocks.mayBeFake(beans, name)
                : new ExposedBean(Proxies.layers(bean)).target() == before.bean().target()) {
            audit(name, bean, null);
        }
    }

    private void audit(String name, Object bean, @Nullable Class<?> original) {
        if (!enabled) {
            return;
        }
        List<Object> layers = Proxies.layers(bean);
        List<Class<?>> types = Stream.concat(layers.stream().map(Object::getClass), Stream.ofNullable(original))
                .filter(this::hasLocks).distinct().toList();
        if (types.isEmpty() || !areLocksOn()) {
            return;
        }
        ExposedBean exposed = new ExposedBean(layers);
        // An interface proxy does not show the override that settles a conflict, so only the innermost type can tell.
        Optional<Refusal> refusal = types.stream().flatMap(type -> refusal(exposed, type).stream()).findFirst()
                .or(() -> exposed.leadsToAnotherBean() ? Optional.empty()
                        : written.conflictIn(types.get(types.size() - 1)));
        if (refusal.isPresent()) {
            refuseUnlessMock(name, exposed, refusal.get());
            return;
        }
        doubts.examine(name, exposed);
        Passed sound = new Passed(exposed, written.in(types.get(0)).methods().get(0));
        if (started) {
            requireLocksBean(name, sound);
        } else {
            passed.put(name, sound);
        }
    }

    private Optional<Refusal> refusal(ExposedBean bean, Class<?> type) {
        WrittenLocks.Found found = written.in(type);
        if (!found.mistakes().isEmpty()) {
            return found.mistakes().stream().findFirst();
        }
        if (!beans.containsBean(LockedMethods.BEAN_NAME)) {
            return Optional.of(new Refusal(found.methods().get(0),
                    "redislock.enabled was false when the application was processed ahead of time",
                    "Build it again with redislock.enabled=true."));
        }
        return found.methods().stream().flatMap(method -> bean.gap(method, type).stream()).findFirst();
    }

    private void requireLocksBean(String name, Passed sound) {
        if (!hasLocksBean()) {
            refuseUnlessMock(name, sound.bean(), new Refusal(sound.method(), "there is no ReactiveRedisLocks bean",
                    "Add the dependency spring-boot-starter-data-redis-reactive and have one primary "
                            + "RedisConnectionFactory or one with @RedisLockConnectionFactory, or define that bean "
                            + "yourself. To run without locks, set redislock.enabled=false."));
        }
    }

    /** Asks last, because asking starts the mocking library. */
    private static void refuseUnlessMock(String name, ExposedBean bean, Refusal refusal) {
        if (bean.layers().stream().noneMatch(Mocks::isMock)) {
            throw new LocksNotStartedException("@Locked on " + refusal.place() + " cannot work in the bean '" + name
                    + "': " + refusal.cause() + ".", refusal.remedy(), null);
        }
    }
}
