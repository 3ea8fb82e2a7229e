package shop;

import io.lettuce.core.RedisClient;
import io.quarkus.runtime.ShutdownDelayInitiatedEvent;
import io.quarkus.runtime.Startup;
import io.redislock.reactor.ReactiveRedisLocks;
import jakarta.enterprise.event.Observes;
import jakarta.enterprise.inject.Produces;
import jakarta.inject.Singleton;
import java.time.Duration;
import org.eclipse.microprofile.config.inject.ConfigProperty;

// snippet: quarkus-lifecycle
@Startup // build() blocks, so it must not wait for the first request
@Singleton
class LocksLifecycle {

    private final RedisClient client;

    @Produces
    @Singleton
    final ReactiveRedisLocks locks;

    LocksLifecycle(@ConfigProperty(name = "redis.url") String url) {
        client = RedisClient.create(url);
        locks = ReactiveRedisLocks.builder(client).drainTimeout(Duration.ofSeconds(20)).build();
    }

    void close(@Observes ShutdownDelayInitiatedEvent event) throws InterruptedException {
        Thread.sleep(5000); // Quarkus still serves, until your load balancer has removed this instance
        locks.close().block();
        client.shutdown();
    }
}
// end
