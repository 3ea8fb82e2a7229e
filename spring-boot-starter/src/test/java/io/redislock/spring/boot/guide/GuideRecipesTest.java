package io.redislock.spring.boot.guide;

import io.redislock.spring.boot.support.CacheRecipe;
import io.redislock.spring.boot.support.CronRecipe;
import io.redislock.spring.boot.support.DatabaseRecipe;
import io.redislock.spring.boot.support.Outcome;
import io.redislock.spring.boot.support.Outcome.Work;
import io.redislock.spring.boot.support.Recipe;
import io.redislock.spring.boot.support.RecipeTrial;
import io.redislock.testsupport.RecipeEvent;
import java.io.IOException;
import java.time.Duration;
import java.time.LocalDate;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.boot.test.util.TestPropertyValues;
import org.springframework.context.ApplicationContext;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.data.redis.cache.RedisCacheConfiguration;
import org.springframework.data.redis.cache.RedisCacheManager;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import reactor.core.publisher.Hooks;
import reactor.core.publisher.Mono;

/** Takes each recipe of the guide through the events that it can meet. */
@Tag("slow")
class GuideRecipesTest {

    private static final String DEMO_HOOK = "demo";

    static Stream<Arguments> cases() {
        return Recipe.cases(ExplicitDemo::new, AnnotatedDemo::new, Endpoint::new, Transaction::new, Job::new,
                CacheRebuild::new);
    }

    @ParameterizedTest(name = "{0}: {1}")
    @MethodSource("cases")
    void recipeBehavesAsTheGuideSays(Recipe recipe, Outcome outcome) throws IOException {
        RecipeTrial.assertOutcome(recipe, outcome);
    }

    @AfterEach
    void removeHook() {
        Hooks.resetOnEachOperator(DEMO_HOOK);
    }

    private static class ExplicitDemo extends Recipe {

        ExplicitDemo() {
            super("demo:7");
        }

        /** The controller's work is a delay of one second, which the step replaces so that no event comes too late. */
        @Override
        public void register(GenericApplicationContext beans) {
            beans.registerBean(DemoController.class);
            Hooks.onEachOperator(DEMO_HOOK, operator -> operator.getClass().getSimpleName().equals("MonoDelay")
                    && isInDemoWork() ? step.run().thenReturn(0L) : operator);
        }

        private static boolean isInDemoWork() {
            return StackWalker.getInstance().walk(frames -> frames.map(StackWalker.StackFrame::getClassName)
                    .filter(name -> !name.startsWith("reactor.") && !name.contains("GuideRecipesTest"))
                    .filter(name -> !name.startsWith("java.")).findFirst())
                    .filter(DemoController.class.getName()::equals).isPresent();
        }

        @Override
        public Mono<?> call(ApplicationContext instance) {
            return instance.getBean(DemoController.class).explicit("7");
        }

        @Override
        public String request() {
            return "POST /explicit/7";
        }
    }

    private static final class AnnotatedDemo extends ExplicitDemo {

        @Override
        public Mono<?> call(ApplicationContext instance) {
            return instance.getBean(DemoController.class).annotated("7");
        }

        @Override
        public String request() {
            return "POST /annotated/7";
        }
    }

    private static final class Endpoint extends Recipe {

        Endpoint() {
            super("order:7");
        }

        @Override
        public void register(GenericApplicationContext beans) {
            beans.registerBean(OrderController.class, () -> new OrderController(new OrderController.Payments() {
                @Override
                public Mono<String> findReceipt(String orderId) {
                    return Mono.fromSupplier(() -> step.finished() > 0 ? "receipt" : null);
                }

                @Override
                public Mono<String> chargeAndSaveReceipt(String orderId) {
                    return step.run().thenReturn("receipt");
                }
            }));
        }

        @Override
        public Mono<?> call(ApplicationContext instance) {
            return instance.getBean(OrderController.class).pay("7");
        }

        @Override
        public String request() {
            return "POST /orders/7/payment";
        }

        @Override
        public boolean isIdempotent() {
            return true;
        }
    }

    /** The step is the invoice, which follows the insert. */
    private static final class Transaction extends DatabaseRecipe {

        Transaction() {
            super("booking", "room:7");
        }

        @Override
        public void register(GenericApplicationContext beans) {
            super.register(beans);
            beans.registerBean(Bookings.class, () -> new Bookings(database, room -> step.run()));
        }

        @Override
        public Mono<?> call(ApplicationContext instance) {
            return instance.getBean(Bookings.class).book("7", LocalDate.of(2030, 1, 1), LocalDate.of(2030, 1, 3));
        }

        @Override
        public boolean isIdempotent() {
            return true;
        }

        @Override
        public long writes(ApplicationContext instance) {
            return number("SELECT COUNT(*) FROM booking");
        }
    }

    private static final class Job extends CronRecipe {

        Job() {
            super("invoices");
        }

        @Override
        public void register(GenericApplicationContext beans) {
            super.register(beans);
            beans.registerBean(Nightly.class, () -> new Nightly(step::run));
        }

        @Override
        public Mono<?> call(ApplicationContext instance) {
            return instance.getBean(Nightly.class).invoices();
        }
    }

    /**
     * Only its own timeout stops the loader. A deleted key counts as an eviction, and a loader that outlasts the
     * shutdown finds Spring's connection closed.
     */
    private static final class CacheRebuild extends CacheRecipe {

        CacheRebuild() {
            super("cache:products::7", "products::7");
            expect(new Outcome(RecipeEvent.LOSS, Work.RUNS_ON_WITHOUT_EFFECT, null),
                    new Outcome(RecipeEvent.SHUTDOWN, Work.FINISHES, null),
                    new Outcome(RecipeEvent.SHUTDOWN, Work.RUNS_ON_WITHOUT_EFFECT, IllegalStateException.class));
        }

        @Override
        public void register(GenericApplicationContext beans) {
            TestPropertyValues.of("redislock.single-flight-caches=products").applyTo(beans);
            beans.registerBean(RedisCacheManager.class, () -> RedisCacheManager
                    .builder(beans.getBean(RedisConnectionFactory.class))
                    .cacheDefaults(RedisCacheConfiguration.defaultCacheConfig().entryTtl(Duration.ofMinutes(10)))
                    .build());
            beans.registerBean(Products.class, () -> new Products(id -> step.run().thenReturn("a chair")));
        }

        @Override
        public Mono<?> call(ApplicationContext instance) {
            return instance.getBean(Products.class).description("7");
        }
    }
}
