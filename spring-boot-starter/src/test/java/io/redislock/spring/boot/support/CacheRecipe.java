package io.redislock.spring.boot.support;

import io.redislock.spring.boot.support.Outcome.Work;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RecipeEvent;
import java.util.concurrent.TimeoutException;
import org.springframework.context.ApplicationContext;
import org.springframework.data.redis.core.ReactiveStringRedisTemplate;

/** A loader with a timeout of its own, which finishes although its caller cancels, and stores one entry in Redis. */
public abstract class CacheRecipe extends Recipe {

    private final String entry;

    protected CacheRecipe(String key, String entry) {
        super(key);
        this.entry = entry;
        expectAtYourOwnCancel(Work.FINISHES);
        expect(new Outcome(RecipeEvent.HANGING_STEP, Work.IS_CANCELLED, TimeoutException.class));
    }

    @Override
    public boolean hasOwnTimeout() {
        return true;
    }

    @Override
    public boolean isIdempotent() {
        return true;
    }

    @Override
    public long writes(ApplicationContext instance) {
        return instance.getBean(ReactiveStringRedisTemplate.class).hasKey(entry).block(Await.PATIENCE) ? 1 : 0;
    }
}
