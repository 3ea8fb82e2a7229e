package io.redislock.spring.boot.guide;

import io.redislock.LockLostException;
import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.Locked;
import io.redislock.test.InMemoryLocks;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.scheduling.annotation.Scheduled;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.test.StepVerifier;

/** Runs the guide's opening controller and its short job. */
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

    @Test
    void jobRunsUnderItsLock() {
        runner.withBean(Nightly.class).run(context -> StepVerifier.create(context.getBean(Nightly.class).invoices())
                .then(() -> context.getBean(InMemoryLocks.class).lose("invoices"))
                .verifyError(LockLostException.class));
    }

    interface Billing {
        Mono<Void> invoiceAllDue();
    }

    static class Nightly {

        private final Billing billing = Mono::never;

        // snippet: guide-job
        @Scheduled(cron = "0 0 3 * * *", zone = "UTC")
        @Locked("'invoices'")
        public Mono<Void> invoices() {
            return billing.invoiceAllDue();
        }
        // end
    }
}
