package io.redislock.benchmarks.results;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisURI;
import io.redislock.testsupport.EmbeddedRedis;
import org.junit.jupiter.api.Test;

class EnvironmentTest {

    @Test
    void theVersionsIncludeTheCommit() {
        try (EmbeddedRedis redis = EmbeddedRedis.start();
                ServerCounters server = new ServerCounters(RedisURI.create(redis.uri()))) {
            assertThat(Environment.here(server).versions()).containsEntry("commit", Commit.ofThisProgram());
        }
    }
}
