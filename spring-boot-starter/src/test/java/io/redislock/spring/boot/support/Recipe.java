package io.redislock.spring.boot.support;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.RecipeEvent;
import io.redislock.testsupport.Step;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.params.provider.Arguments;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.support.GenericApplicationContext;
import reactor.core.publisher.Mono;

/**
 * A snippet of the manual, with a {@link Step} as the work that its reader supplies. An object serves one
 * {@link RecipeTrial}, and stands for the data that the application's instances share.
 */
public abstract class Recipe {

    public final Step step = new Step();
    /** Runs beside the call, and fails. */
    public final Step sibling = new Step();

    final List<String> keys;
    private final List<Outcome> outcomes = new ArrayList<>(Outcome.ofASingleResult());

    /** Takes the keys that the call holds, without their prefix. */
    protected Recipe(String... keys) {
        this.keys = List.of(keys);
    }

    /** A new recipe and an outcome, for each outcome of each recipe. */
    @SafeVarargs
    public static Stream<Arguments> cases(Supplier<Recipe>... recipes) {
        List<Arguments> cases = new ArrayList<>();
        for (Supplier<Recipe> recipe : recipes) {
            for (Outcome outcome : recipe.get().outcomes) {
                Recipe fresh = recipe.get();
                cases.add(Arguments.of(Named.of(fresh.getClass().getSimpleName(), fresh), outcome));
            }
        }
        return cases.stream();
    }

    /** Replaces the outcomes of a single result for the events of these. */
    protected final void expect(Outcome... instead) {
        Stream.of(instead).map(Outcome::event).forEach(this::skip);
        outcomes.addAll(List.of(instead));
    }

    protected final void expectAtYourOwnCancel(Outcome.Work work) {
        expect(Outcome.ofYourOwnCancel(work).toArray(Outcome[]::new));
    }

    protected final void skip(RecipeEvent... events) {
        outcomes.removeIf(outcome -> List.of(events).contains(outcome.event()));
    }

    /** Is called for each instance of the application. */
    public void register(GenericApplicationContext beans) {
    }

    public abstract Mono<?> call(ApplicationContext instance);

    /** Makes the call that meets the event. */
    public Mono<?> begin(ApplicationContext instance) {
        return call(instance);
    }

    public Mono<?> besideSibling(Mono<?> call) {
        return Mono.when(call, sibling.run());
    }

    /** The method and the path of a request that makes the call. */
    public String request() {
        return "POST /call";
    }

    /** Whether the snippet limits its step itself, so that the trial need not shorten the maximum hold. */
    public boolean hasOwnTimeout() {
        return false;
    }

    /** Whether the snippet finds out that its work is done. */
    public boolean isIdempotent() {
        return false;
    }

    /** How often the work has taken effect. Fails if it has done so in part. */
    public long writes(ApplicationContext instance) {
        return step.finished();
    }

    public ReactiveRedisLocks locks(ApplicationContext instance) {
        return instance.getBean(ReactiveRedisLocks.class);
    }

    public void shutDown(ConfigurableApplicationContext instance) {
        instance.close();
    }
}
