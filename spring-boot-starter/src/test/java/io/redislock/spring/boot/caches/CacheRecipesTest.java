package io.redislock.spring.boot.caches;

import io.redislock.spring.boot.guide.ReportCaches;
import io.redislock.spring.boot.support.CacheRecipe;
import io.redislock.spring.boot.support.Outcome;
import io.redislock.spring.boot.support.Outcome.Work;
import io.redislock.spring.boot.support.Recipe;
import io.redislock.spring.boot.support.RecipeTrial;
import io.redislock.testsupport.RecipeEvent;
import java.io.IOException;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.context.ApplicationContext;
import org.springframework.data.redis.core.ReactiveStringRedisTemplate;
import reactor.core.publisher.Mono;

/** Takes each recipe of the page about caches through each event. */
@Tag("slow")
class CacheRecipesTest {

    static Stream<Arguments> cases() {
        return Recipe.cases(SingleFlight::new, AtAnyCost::new);
    }

    @ParameterizedTest(name = "{0}: {1}")
    @MethodSource("cases")
    void recipeBehavesAsItsPageSays(Recipe recipe, Outcome outcome) throws IOException {
        RecipeTrial.assertOutcome(recipe, outcome);
    }

    private static final class SingleFlight extends CacheRecipe {

        SingleFlight() {
            super("rebuild:report:7", "shop:report:7");
        }

        @Override
        public Mono<?> call(ApplicationContext instance) {
            return ReportCaches.report(locks(instance), instance.getBean(ReactiveStringRedisTemplate.class),
                    step.run().thenReturn("report"), "7");
        }
    }

    private static final class AtAnyCost extends CacheRecipe {

        /** Without its lock, the caller gets a report that is built anew, and is not stored. */
        AtAnyCost() {
            super("rebuild:report:acme:7", "report:acme:7");
            expect(new Outcome(RecipeEvent.LOSS, Work.IS_CANCELLED, null),
                    new Outcome(RecipeEvent.SHUTDOWN, Work.FINISHES, null),
                    new Outcome(RecipeEvent.SHUTDOWN, Work.IS_CANCELLED, null));
        }

        @Override
        public Mono<?> call(ApplicationContext instance) {
            return new Reports(locks(instance), instance.getBean(ReactiveStringRedisTemplate.class),
                    () -> step.run().thenReturn("report")).reportAtAnyCost("acme", "7");
        }
    }
}
