package io.redislock.spring.boot.observing;

import static org.assertj.core.api.Assertions.assertThat;

import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.config.MeterFilter;
import io.micrometer.core.instrument.observation.DefaultMeterObservationHandler;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.micrometer.observation.ObservationRegistry;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

/** The registries are wired as Actuator does it, whose auto-configurations have other names in each Boot version. */
class ActuatorMetersTest {

    @Test
    void theTimersOfObservationsHaveDescriptions() {
        MeterRegistry meters = new SimpleMeterRegistry();
        ObservationRegistry observations = ObservationRegistry.create();
        observations.observationConfig().observationHandler(new DefaultMeterObservationHandler(meters));

        Contexts.on(RedisServer.shared()).withBean(ObservationRegistry.class, () -> observations).run(context -> {
            context.getBeanProvider(MeterFilter.class).forEach(meters.config()::meterFilter);
            context.getBean(ReactiveRedisLocks.class).withLock(UUID.randomUUID().toString(), Mono::just)
                    .block(Await.PATIENCE);

            assertThat(meters.getMeters()).extracting(Meter::getId)
                    .allSatisfy(id -> assertThat(id.getDescription()).as(id.getName()).isNotBlank())
                    .extracting(Meter.Id::getName).contains("redislock.wait", "redislock.lease");
        });
    }
}
