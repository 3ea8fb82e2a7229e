package io.redislock.spring.boot.advice;

import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.transactions.TransactionFixture;
import java.lang.annotation.Annotation;
import java.lang.invoke.MethodHandles;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;

import io.github.resilience4j.retry.RetryConfig;
import io.github.resilience4j.retry.RetryRegistry;
import io.github.resilience4j.spring6.fallback.FallbackDecorators;
import io.github.resilience4j.spring6.fallback.FallbackExecutor;
import io.github.resilience4j.spring6.retry.configure.ReactorRetryAspectExt;
import io.github.resilience4j.spring6.retry.configure.RetryAspect;
import io.github.resilience4j.spring6.retry.configure.RetryConfigurationProperties;
import io.github.resilience4j.spring6.spelresolver.SpelResolver;
import io.github.resilience4j.spring6.timelimiter.configure.ReactorTimeLimiterAspectExt;
import io.github.resilience4j.spring6.timelimiter.configure.TimeLimiterAspect;
import io.github.resilience4j.spring6.timelimiter.configure.TimeLimiterConfigurationProperties;
import io.github.resilience4j.timelimiter.TimeLimiterConfig;
import io.github.resilience4j.timelimiter.TimeLimiterRegistry;
import io.micrometer.observation.ObservationRegistry;
import io.micrometer.observation.aop.ObservedAspect;
import io.r2dbc.spi.ConnectionFactories;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import net.bytebuddy.ByteBuddy;
import net.bytebuddy.description.annotation.AnnotationDescription;
import net.bytebuddy.dynamic.loading.ClassLoadingStrategy;
import org.aspectj.lang.ProceedingJoinPoint;
import org.aspectj.lang.annotation.Around;
import org.aspectj.lang.annotation.Aspect;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.Advisor;
import org.springframework.aop.support.DefaultPointcutAdvisor;
import org.springframework.aop.support.annotation.AnnotationMatchingPointcut;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.cache.CacheManager;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.cache.concurrent.ConcurrentMapCache;
import org.springframework.cache.concurrent.ConcurrentMapCacheManager;
import org.springframework.cache.interceptor.CacheInterceptor;
import org.springframework.cache.interceptor.CacheableOperation;
import org.springframework.cache.support.SimpleCacheManager;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.EnableAspectJAutoProxy;
import org.springframework.context.annotation.Role;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.core.env.Environment;
import org.springframework.r2dbc.connection.R2dbcTransactionManager;
import org.springframework.security.authentication.TestingAuthenticationToken;
import org.springframework.security.config.annotation.method.configuration.EnableReactiveMethodSecurity;
import org.springframework.security.core.context.ReactiveSecurityContextHolder;
import org.springframework.util.ClassUtils;
import org.springframework.validation.beanvalidation.MethodValidationPostProcessor;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

/** The advice of every {@link Neighbor}, at its default order. */
@Configuration(proxyBeanMethods = false)
@EnableAspectJAutoProxy(proxyTargetClass = true)
@EnableReactiveMethodSecurity
@EnableCaching
public class NeighborBeans {

    public static final String RESILIENCE = "org.springframework.resilience.annotation.";
    /** Spring has a reactive {@code @Retryable} since version 7, and the tests are compiled against 6. */
    public static final boolean RETRYABLE = ClassUtils.isPresent(RESILIENCE + "Retryable", null);

    private final SpelResolver literalResolver = (method, arguments, text) -> text;
    private final FallbackExecutor fallbacks = new FallbackExecutor(literalResolver, new FallbackDecorators(List.of()));

    /** An application with a prototype bean of this type, which is also {@code @Retryable} where that exists. */
    static ApplicationContextRunner application(Class<?> bean, boolean transactionFirst) throws Exception {
        ApplicationContextRunner runner = Contexts.on(RedisServer.shared());
        // Their advice has the same order, so the one that is declared first is the outer one.
        Class<?> transactions = TransactionFixture.DefaultOrder.class;
        runner = transactionFirst ? runner.withUserConfiguration(transactions, NeighborBeans.class)
                : runner.withUserConfiguration(NeighborBeans.class, transactions);
        if (RETRYABLE) {
            runner = runner.withBean(Class.forName(RESILIENCE + "RetryAnnotationBeanPostProcessor"));
        }
        Class<?> type = RETRYABLE ? retryable(bean) : bean;
        return runner.withInitializer(context -> ((GenericApplicationContext) context)
                .registerBean(type, definition -> definition.setScope(BeanDefinition.SCOPE_PROTOTYPE)));
    }

    public static Context signedIn() {
        return ReactiveSecurityContextHolder.withAuthentication(new TestingAuthenticationToken("user", "", "pay"));
    }

    public static Class<?> retryable(Class<?> bean) throws ClassNotFoundException {
        Class<? extends Annotation> annotation = Class.forName(RESILIENCE + "Retryable").asSubclass(Annotation.class);
        MethodHandles.Lookup inItsPackage;
        try {
            inItsPackage = MethodHandles.privateLookupIn(bean, MethodHandles.lookup());
        } catch (IllegalAccessException inAnotherModule) {
            throw new AssertionError(inAnotherModule);
        }
        return new ByteBuddy().subclass(bean)
                .annotateType(AnnotationDescription.Builder.ofType(annotation).define("delay", 1L).build()).make()
                .load(bean.getClassLoader(), ClassLoadingStrategy.UsingLookup.of(inItsPackage)).getLoaded();
    }

    @Bean
    public RetryAspect retry() {
        RetryRegistry retries = RetryRegistry.of(RetryConfig.custom().waitDuration(Duration.ofMillis(1)).build());
        return new RetryAspect(new RetryConfigurationProperties(), retries, List.of(new ReactorRetryAspectExt()),
                fallbacks, literalResolver, null);
    }

    @Bean
    TimeLimiterAspect timeLimiter() {
        TimeLimiterConfig limit = TimeLimiterConfig.custom().timeoutDuration(Await.PATIENCE).build();
        return new TimeLimiterAspect(TimeLimiterRegistry.of(limit), new TimeLimiterConfigurationProperties(),
                List.of(new ReactorTimeLimiterAspectExt()), fallbacks, literalResolver, null);
    }

    /** A remote cache reports a miss later, so that the advice proceeds on subscription and on another thread. */
    @Bean
    CacheManager cacheManager(Environment environment) {
        boolean remote = environment.containsProperty("remote-cache");
        SimpleCacheManager caches = new SimpleCacheManager();
        caches.setCaches(List.of(new ConcurrentMapCache("matrix") {
            @Override
            public @Nullable CompletableFuture<?> retrieve(Object key) {
                return remote ? Mono.delay(Duration.ofMillis(1)).mapNotNull(tick -> get(key)).toFuture()
                        : super.retrieve(key);
            }
        }));
        return caches;
    }

    /** {@code @Cacheable(sync = true)}, which cannot stand on the same method as a plain {@code @Cacheable}. */
    @Bean
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static Advisor syncCache() {
        CacheableOperation.Builder operation = new CacheableOperation.Builder();
        operation.setCacheName("sync");
        operation.setSync(true);
        CacheInterceptor cache = new CacheInterceptor();
        cache.setCacheOperationSource((method, type) -> List.of(operation.build()));
        cache.configure(null, null, null, ConcurrentMapCacheManager::new);
        cache.afterSingletonsInstantiated();
        return new DefaultPointcutAdvisor(AnnotationMatchingPointcut.forMethodAnnotation(Locked.class), cache);
    }

    @Bean
    R2dbcTransactionManager transactionManager() {
        return new R2dbcTransactionManager(ConnectionFactories.get("r2dbc:h2:mem:///neighbors;DB_CLOSE_DELAY=-1"));
    }

    @Bean
    static MethodValidationPostProcessor validation() {
        return new MethodValidationPostProcessor();
    }

    @Bean
    public ObservedAspect observation() {
        ObservationRegistry registry = ObservationRegistry.create();
        registry.observationConfig().observationHandler(context -> true);
        return new ObservedAspect(registry);
    }

    @Bean
    Proceeding around() {
        return new Proceeding();
    }

    @Aspect
    static class Proceeding {

        /** Binds an argument, for which AspectJ needs the invocation on the thread. */
        @Around(value = "@annotation(locked)", argNames = "call,locked")
        public Object proceed(ProceedingJoinPoint call, Locked locked) throws Throwable {
            return call.proceed();
        }
    }
}
