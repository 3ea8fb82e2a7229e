package io.redislock.spring.boot.guide;

import io.redislock.spring.boot.Contexts;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import reactor.core.publisher.Flux;
import reactor.test.StepVerifier;

/** Runs the guide's opening controller. */
class FirstRecipesTest {

    private final ApplicationContextRunner runner = Contexts.runner().withPropertyValues("redislock.in-memory=true")
            .withConfiguration(AutoConfigurations.of(AopAutoConfiguration.class));

    @Test
    void bothMethodsOfTheControllerLockTheSameKey() {
        runner.withBean(DemoController.class).run(context -> {
            DemoController demo = context.getBean(DemoController.class);
            StepVerifier.withVirtualTime(() -> Flux.merge(demo.explicit("7"), demo.annotated("7")))
                    .expectSubscription()
                    .expectNoEvent(Duration.ofSeconds(1)).expectNext("done")
                    .expectNoEvent(Duration.ofSeconds(1)).expectNext("done")
                    .verifyComplete();
        });
    }
}
