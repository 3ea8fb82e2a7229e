package io.redislock.spring.boot.audit;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.testsupport.Await;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import reactor.core.publisher.Mono;

@ExtendWith(OutputCaptureExtension.class)
@Tag("slow")
@Tag("versions")
class ExcludedLocksTest {

    @Test
    void excludingTheAutoConfigurationSwitchesLocksOffWithOneWarning(CapturedOutput output) {
        new ApplicationContextRunner().withUserConfiguration(Service.class, Job.class, LockedAuditTest.Twice.class)
                .withPropertyValues("spring.autoconfigure.exclude=org.redisson.spring.starter."
                        + "RedissonAutoConfigurationV2,org.redisson.spring.starter.RedissonAutoConfigurationV4")
                .run(context -> assertThat(context.getBean(Job.class).run().block(Await.PATIENCE)).isFalse());

        assertThat(output).containsOnlyOnce("Locks are off");
    }

    @EnableAutoConfiguration(exclude = RedisLockAutoConfiguration.class)
    static class Service {
    }

    static class Job {

        @Locked("'job'")
        Mono<Boolean> run() {
            return RedisLock.current().hasElement();
        }
    }
}
