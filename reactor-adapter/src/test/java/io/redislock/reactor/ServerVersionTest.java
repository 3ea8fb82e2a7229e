package io.redislock.reactor;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.support.LocksFixture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Without this check, the run for Redis 6 would also pass on whichever server a Docker engine provides. */
@EnabledIfSystemProperty(named = "redislock.redis.version", matches = "6\\..*",
        disabledReason = "Only -Predis-6 asks for a version of the server")
class ServerVersionTest {

    @RegisterExtension
    static final LocksFixture on = LocksFixture.onTheSharedServer();

    @Test
    void theServerHasTheVersionThatTheProfileAsksFor() {
        assertThat(on.redis().info("server")).contains("redis_version:6.2.");
    }
}
