package io.redislock.reactor.observing;

import io.lettuce.core.RedisClient;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.tracing.MicrometerTracing;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationHandler;
import io.micrometer.observation.ObservationRegistry;
import io.micrometer.observation.contextpropagation.ObservationThreadLocalAccessor;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** Where the client traces its commands, those of a lock belong to the trace of the caller, as Lettuce's own do. */
class CommandTraceTest {

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onTheSharedServer();

    private final ObservationRegistry registry = ObservationRegistry.create();
    private final ClientResources resources = ClientResources.builder()
            .tracing(new MicrometerTracing(registry, "redis")).build();
    private final RedisClient client = RedisClient.create(resources, FIXTURE.server().uri());
    private final ReactiveRedisLocks locks = ReactiveRedisLocks.builder(client).defaults(LocksFixture.PATIENT).build();

    @AfterEach
    void shutDown() {
        locks.close().block(Await.PATIENCE);
        client.shutdown();
        resources.shutdown();
    }

    @Test
    void commandsOfALockAreBelowTheCallersObservation() {
        LocksFixture.settle(locks, FIXTURE.freshKey()); // what was sent to connect belongs to no request
        List<String> parents = new CopyOnWriteArrayList<>();
        registry.observationConfig().observationHandler(new ObservationHandler<>() {

            @Override
            public void onStop(Observation.Context command) {
                parents.add(command.getParentObservation() == null ? "none"
                        : command.getParentObservation().getContextView().getName());
            }

            @Override
            public boolean supportsContext(Observation.Context context) {
                return true;
            }
        });
        Observation request = Observation.createNotStarted("request", registry);

        String shared = FIXTURE.freshKey();
        locks.withLock(FIXTURE.freshKey(), lock -> lock.extend(TracedLocks.MINUTE))
                .thenMany(Flux.range(0, 16).flatMap(caller -> locks.withLock(shared, lock -> Mono.just(caller)), 16))
                // Long enough for the process to join the queue.
                .thenMany(Flux.range(0, 3).flatMap(caller ->
                        locks.withLock(shared, lock -> Mono.delay(Duration.ofMillis(30)))))
                .contextWrite(context -> context.put(ObservationThreadLocalAccessor.KEY, request))
                .blockLast(Await.PATIENCE);

        assertThat(parents).hasSizeGreaterThanOrEqualTo(3).containsOnly("request");
    }
}
