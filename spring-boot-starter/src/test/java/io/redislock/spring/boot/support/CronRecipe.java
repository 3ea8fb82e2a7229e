package io.redislock.spring.boot.support;

import io.redislock.spring.boot.support.Outcome.Work;
import io.redislock.testsupport.RecipeEvent;
import org.mockito.Mockito;
import org.springframework.context.ApplicationContext;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.config.ScheduledTaskHolder;
import reactor.core.publisher.Mono;

/** A cron job, triggered as the scheduler would. It has no caller that could cancel it, or get its error. */
public abstract class CronRecipe extends Recipe {

    protected CronRecipe(String key) {
        super(key);
        skip(RecipeEvent.CALLER_TIMEOUT, RecipeEvent.SOURCE_FAILURE, RecipeEvent.SIBLING_FAILURE,
                RecipeEvent.DISCONNECT);
        expect(new Outcome(RecipeEvent.SHUTDOWN, Work.FINISHES, null),
                new Outcome(RecipeEvent.SHUTDOWN, Work.IS_CANCELLED, null),
                new Outcome(RecipeEvent.HANGING_STEP, Work.IS_CANCELLED, null),
                new Outcome(RecipeEvent.LOSS, Work.IS_CANCELLED, null));
    }

    @Override
    public void register(GenericApplicationContext beans) {
        beans.registerBean("taskScheduler", TaskScheduler.class, () -> Mockito.mock(TaskScheduler.class));
        beans.registerBean(Scheduling.class);
    }

    @Override
    public Mono<?> begin(ApplicationContext instance) {
        return Mono.fromRunnable(instance.getBean(ScheduledTaskHolder.class).getScheduledTasks().iterator().next()
                .getTask().getRunnable());
    }

    @EnableScheduling
    static class Scheduling {
    }
}
