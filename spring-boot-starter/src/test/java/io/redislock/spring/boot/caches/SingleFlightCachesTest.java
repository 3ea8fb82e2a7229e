package io.redislock.spring.boot.caches;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockListener;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.cache.Cache;
import org.springframework.cache.CacheManager;
import org.springframework.cache.annotation.CacheEvict;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.cache.concurrent.ConcurrentMapCacheManager;
import org.springframework.cache.transaction.TransactionAwareCacheDecorator;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.Environment;
import org.springframework.data.redis.cache.RedisCache;
import org.springframework.data.redis.cache.RedisCacheConfiguration;
import org.springframework.data.redis.cache.RedisCacheManager;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.data.redis.core.StringRedisTemplate;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

@ExtendWith(OutputCaptureExtension.class)
class SingleFlightCachesTest {

    private static final ThreadLocal<String> TENANT = ThreadLocal.withInitial(() -> "shop");

    private final String id = UUID.randomUUID().toString();
    private final Source source = new Source();
    private final ApplicationContextRunner instance = Contexts.on(RedisServer.shared())
            .withPropertyValues("redislock.single-flight-caches=prices, reports")
            .withBean(Source.class, () -> source).withBean(Cached.class).withUserConfiguration(Caching.class);

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void manyCallersOnThreeInstancesCauseOneBuild(boolean transactionAware) {
        ApplicationContextRunner runner = instance.withPropertyValues("aware=" + transactionAware);
        runner.run(one -> runner.run(two -> runner.run(three -> {
            List<ApplicationContext> all = List.of(one, two, three);

            assertThat(stampede(all, cached -> cached.mono(id + "value"), built -> built.tryEmitValue("built")))
                    .containsOnly("built");
            assertThat(stampede(all, cached -> cached.mono(id + "missing"), Sinks.One::tryEmitEmpty))
                    .containsOnlyNulls();
            assertThat(stampede(all, cached -> cached.flux(id + "flux").collectList(),
                    built -> built.tryEmitValue("a"))).containsOnly(List.of("a", "a"));
            assertThat(stampede(all, cached -> Mono.fromFuture(cached.future(id + "future")),
                    built -> built.tryEmitValue("built"))).containsOnly("built");
            assertThat(one.getBean(StringRedisTemplate.class).getExpire("shop:reports::" + id + "value"))
                    .isBetween(1L, 600L);
        })));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Tag("slow")
    @Tag("versions")
    void evictionDuringAStampedeCausesOneMoreBuild(boolean onTheBuilder) {
        instance.run(one -> instance.run(two -> instance.run(three -> {
            List<ApplicationContext> all = List.of(one, two, three);
            CompletableFuture<String> first = load(reports(one), id);
            Await.until("the build begins", () -> source.builds.get() == 1);
            List<CompletableFuture<String>> waiting = IntStream.range(1, 300).mapToObj(caller -> all.get(caller % 3))
                    .map(context -> joined(context, () -> load(reports(context), id))).toList();
            Sinks.One<String> outdated = source.result;
            source.result = Sinks.one();

            reports(onTheBuilder ? one : two).evict(id);

            Await.until("the next build begins", () -> source.builds.get() > 1);
            outdated.tryEmitValue("old");
            assertThat(first).succeedsWithin(PATIENCE).isEqualTo("old");
            source.result.tryEmitValue("new");
            waiting.forEach(call -> assertThat(call).succeedsWithin(PATIENCE).isEqualTo("new"));
            assertThat(source.builds).hasValue(2);
        })));
    }

    @Test
    void callersStopWaitingForAnEntryThatIsEvictedDuringEveryLoad() {
        instance.withPropertyValues("redislock.single-flight-wait=1h").run(context -> {
            for (int caller = 0; caller < 500; caller++) {
                joined(context, () -> load(reports(context), id));
            }

            Await.until("all callers load", () -> {
                reports(context).evict(id);
                return source.builds.get() == 500;
            });

            assertThat(source.acquisitions).as("flights").hasValueLessThan(500);
        });
    }

    @Test
    void evictionNeedsNoLocksAndDeletesNoOtherData() {
        instance.run(context -> {
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            String likeALock = "cache:shop:reports::" + id;
            context.getBean(StringRedisTemplate.class).opsForValue().set(likeALock, "data", Duration.ofMinutes(1));

            reports(context).put(id, "value");
            locks.query(likeALock).repeat(1).blockLast(PATIENCE); // as long as a deletion would take
            assertThat(locks.query(likeALock).block(PATIENCE)).isEqualTo("data");

            reports(context).evict(id + "x".repeat(100_000));
            locks.close().block(PATIENCE);
            reports(context).evict(id);
            assertThat(reports(context).retrieve(id)).succeedsWithin(PATIENCE).isNull();
        });
    }

    @Test
    void reactiveMethodWithoutSyncOnANamedCacheIsLogged(CapturedOutput output) {
        instance.withBean(WithoutSync.class).run(context -> assertThat(output.getAll())
                .containsOnlyOnce("Add sync = true").contains("WithoutSync.named "));
    }

    @Test
    void methodThatCannotHaveSyncIsNotAdvisedToAddIt(CapturedOutput output) {
        instance.withBean(SyncForbidden.class).run(context -> {
            assertThat(context).hasNotFailed();
            assertThat(output.getAll()).doesNotContain("sync = true");
        });
    }

    @Test
    void hitCountsOnceAndTakesNoLock() {
        instance.run(context -> {
            source.result.tryEmitValue("built");
            context.getBean(Cached.class).mono(id).block(PATIENCE);
            RedisCache cache = (RedisCache) context.getBean(RedisCacheManager.class).getCache("reports");
            long gets = cache.getStatistics().getGets();

            assertThat(context.getBean(Cached.class).mono(id).block(PATIENCE)).isEqualTo("built");

            assertThat(cache.getStatistics().getGets()).isEqualTo(gets + 1);
            assertThat(source.acquisitions).hasValue(1);
        });
    }

    @Test
    void otherCachesAndManagersStayAsTheyAre() {
        instance.run(context -> assertThat(context.getBean(CacheManager.class).getCache("other"))
                .isExactlyInstanceOf(RedisCache.class));
        instance.withPropertyValues("redislock.single-flight-caches=").run(context ->
                assertThat(context.getBean(CacheManager.class)).isExactlyInstanceOf(RedisCacheManager.class));
        instance.withPropertyValues("redislock.single-flight-caches=*", "aware=true").run(context -> assertThat(
                ((TransactionAwareCacheDecorator) context.getBean(CacheManager.class).getCache("other"))
                        .getTargetCache()).isInstanceOf(RedisCache.class));
    }

    @ParameterizedTest
    @ValueSource(classes = {IOException.class, CancellationException.class, NoClassDefFoundError.class})
    void failureReachesTheCallersThatWaitedAndCancelsNone(Class<? extends Throwable> type) {
        instance.run(context -> {
            Throwable failure = type.getConstructor().newInstance();
            Cache cache = context.getBean(CacheManager.class).getCache("reports");
            CompletableFuture<String> first = load(cache, id);
            Await.until("the build begins", () -> source.builds.get() == 1);
            CompletableFuture<String> joined = joined(context, () -> load(cache, id));

            source.result.tryEmitError(failure);

            assertThat(joined).failsWithin(PATIENCE).withThrowableThat().havingRootCause().isSameAs(failure);
            assertThat(joined).isNotCancelled();
            assertThat(first).failsWithin(PATIENCE);
            assertThat(source.builds).hasValue(1);
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void prefixIsThatOfTheCallingThread(boolean transactionAware) {
        instance.withPropertyValues("aware=" + transactionAware).run(context -> {
            Cache cache = context.getBean(CacheManager.class).getCache("reports");
            try {
                for (String tenant : List.of("acme", "globex", "acme")) {
                    TENANT.set(tenant);
                    assertThat(cache.retrieve(id, () -> CompletableFuture.completedFuture(
                            tenant + source.builds.incrementAndGet()))).succeedsWithin(PATIENCE)
                            .isEqualTo(tenant.equals("acme") ? "acme1" : "globex2");
                }
            } finally {
                TENANT.remove();
            }
        });
    }

    @Test
    void keysThatPrintAlikeGetTheirOwnValues() {
        Contexts.on(RedisServer.shared()).withPropertyValues("redislock.single-flight-caches=" + id)
                .withBean(ConcurrentMapCacheManager.class, ConcurrentMapCacheManager::new).run(context -> {
                    Cache cache = context.getBean(ConcurrentMapCacheManager.class).getCache(id);
                    CompletableFuture<String> number = load(cache, 1);
                    Await.until("the build begins", () -> source.builds.get() == 1);
                    CompletableFuture<String> text =
                            cache.retrieve("1", () -> CompletableFuture.completedFuture("own"));

                    source.result.tryEmitValue("built");

                    assertThat(number).succeedsWithin(PATIENCE).isEqualTo("built");
                    assertThat(text).succeedsWithin(PATIENCE).isEqualTo("own");
                });
    }

    @Test
    void lostLockLetsTheLoaderFinishAndTheOthersLoad() {
        instance.run(context -> {
            Cache cache = context.getBean(CacheManager.class).getCache("reports");
            CompletableFuture<String> first = load(cache, id);
            Await.until("the build begins", () -> source.builds.get() == 1);
            CompletableFuture<String> joined = joined(context, () -> load(cache, id));

            assertThat(context.getBean(StringRedisTemplate.class).delete("cache:shop:reports::" + id)).isTrue();

            Await.until("the other caller loads", () -> source.builds.get() == 2);
            source.result.tryEmitValue("built");
            assertThat(first).succeedsWithin(PATIENCE).isEqualTo("built");
            assertThat(joined).succeedsWithin(PATIENCE).isEqualTo("built");
            assertThat(source.builds).hasValue(2);
        });
    }

    @Test
    void lockThatIsBusyUnavailableOrImpossibleFailsNoCaller() {
        instance.withPropertyValues("redislock.single-flight-wait=50ms").run(context -> {
            Cached cached = context.getBean(Cached.class);
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            source.result.tryEmitValue("built");
            locks.take("cache:shop:reports::" + id, "another", Duration.ofMinutes(1)).block(PATIENCE);

            assertThat(cached.mono(id).block(PATIENCE)).isEqualTo("built");
            assertThat(cached.mono(id + "x".repeat(100_000)).block(PATIENCE)).isEqualTo("built");
            locks.close().block(PATIENCE);
            assertThat(cached.mono(id + "closed").block(PATIENCE)).isEqualTo("built");
            assertThat(source.builds).hasValue(3);
        });
    }

    @Test
    void loaderThatPassesItsKeyOnDoesNotWaitForItself() {
        instance.withPropertyValues("redislock.single-flight-wait=1h").run(context -> {
            Cache cache = context.getBean(CacheManager.class).getCache("reports");
            source.result.tryEmitValue("built");

            assertThat(cache.retrieve(id, () -> context.getBean(Cached.class).mono(id).toFuture()))
                    .succeedsWithin(PATIENCE).isEqualTo("built");
        });
    }

    @Test
    void finalManagerIsLeftAloneWithAWarning(CapturedOutput output) {
        Contexts.on(RedisServer.shared()).withPropertyValues("redislock.single-flight-caches=*")
                .withBean(FinalManager.class).run(context -> {
                    assertThat(context).hasSingleBean(FinalManager.class);
                    assertThat(output.getAll()).containsOnlyOnce("does not apply to " + FinalManager.class.getName());
                });
    }

    @Test
    void badExpiryFailsTheStart() {
        instance.withPropertyValues("redislock.single-flight-expiry=0").run(context -> assertThat(context).getFailure()
                .hasStackTraceContaining("redislock.single-flight-expiry"));
    }

    private static Cache reports(ApplicationContext context) {
        return context.getBean(CacheManager.class).getCache("reports");
    }

    private CompletableFuture<String> load(Cache cache, Object key) {
        return cache.retrieve(key, () -> source.build().toFuture());
    }

    /** A later lookup on the same connection is answered after the caller's own, whose miss makes it join. */
    private CompletableFuture<String> joined(ApplicationContext context, Supplier<CompletableFuture<String>> call) {
        CompletableFuture<String> joined = call.get();
        assertThat(context.getBean(CacheManager.class).getCache("other").retrieve(id)).succeedsWithin(PATIENCE);
        return joined;
    }

    private List<Object> stampede(List<ApplicationContext> instances, Function<Cached, Mono<?>> call,
            Consumer<Sinks.One<String>> end) {
        source.result = Sinks.one();
        source.builds.set(0);
        List<CompletableFuture<?>> calls = new ArrayList<>();
        for (int caller = 0; caller < 300; caller++) {
            calls.add(call.apply(instances.get(caller % 3).getBean(Cached.class)).toFuture());
        }
        Await.until("two instances wait for the third", () -> source.builds.get() > 0 && instances.stream()
                .filter(one -> !one.getBean(ReactiveRedisLocks.class).inUse().waiting().isEmpty()).count() == 2);

        end.accept(source.result);

        assertThat(CompletableFuture.allOf(calls.toArray(CompletableFuture[]::new))).succeedsWithin(PATIENCE);
        assertThat(source.builds).hasValue(1);
        return calls.stream().<Object>map(CompletableFuture::join).toList();
    }

    static final class Source implements LockListener {

        final AtomicInteger builds = new AtomicInteger();
        final AtomicInteger acquisitions = new AtomicInteger();
        volatile Sinks.One<String> result = Sinks.one();

        Mono<String> build() {
            builds.incrementAndGet();
            return result.asMono();
        }

        @Override
        public void acquired(String name, String key, Duration waited, long attempts) {
            acquisitions.incrementAndGet();
        }
    }

    static class Cached {

        private final Source source;

        Cached(Source source) {
            this.source = source;
        }

        @Cacheable(cacheNames = "reports", sync = true)
        public Mono<String> mono(String id) {
            return source.build();
        }

        @Cacheable(cacheNames = "reports", sync = true)
        public Flux<String> flux(String id) {
            return source.build().repeat(1);
        }

        @Cacheable(cacheNames = "prices", sync = true)
        public CompletableFuture<String> future(String id) {
            return source.build().toFuture();
        }
    }

    static class WithoutSync {

        @Cacheable("reports")
        public Mono<String> named(String id) {
            return Mono.just(id);
        }

        @Cacheable("other")
        public Mono<String> unnamed(String id) {
            return Mono.just(id);
        }

        @Cacheable("reports")
        public String blocking(String id) {
            return id;
        }
    }

    static class SyncForbidden {

        @Cacheable(cacheNames = "reports", unless = "#result == null")
        public Mono<String> withUnless(String id) {
            return Mono.just(id);
        }

        @Cacheable({"reports", "other"})
        public Mono<String> withTwoCaches(String id) {
            return Mono.just(id);
        }

        @Cacheable("reports")
        @CacheEvict("other")
        public Mono<String> withAnotherOperation(String id) {
            return Mono.just(id);
        }
    }

    @EnableCaching
    static class Caching {

        @Bean
        RedisCacheManager cacheManager(RedisConnectionFactory redis, Environment environment) {
            var builder = RedisCacheManager.builder(redis).enableStatistics().cacheDefaults(RedisCacheConfiguration
                    .defaultCacheConfig().computePrefixWith(name -> TENANT.get() + ":" + name + "::")
                    .entryTtl(Duration.ofMinutes(10)));
            boolean aware = environment.getProperty("aware", Boolean.class, false);
            return (aware ? builder.transactionAware() : builder).build();
        }
    }

    static final class FinalManager extends ConcurrentMapCacheManager {
    }
}
