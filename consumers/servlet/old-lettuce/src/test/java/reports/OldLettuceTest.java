package reports;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import redis.embedded.RedisServer;
import redis.embedded.ports.EphemeralPortProvider;

@ExtendWith(OutputCaptureExtension.class)
class OldLettuceTest {

    private static final RedisServer REDIS = new RedisServer(new EphemeralPortProvider().next());

    @BeforeAll
    static void startRedis() throws IOException {
        REDIS.start();
    }

    @AfterAll
    static void stopRedis() throws IOException {
        REDIS.stop();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    @Timeout(60)
    void startupFailsAndItsReportNamesTheRemedy(boolean failFast, CapturedOutput log) {
        assertThatThrownBy(() -> SpringApplication.run(Reports.class, "--spring.main.web-application-type=none",
                "--redislock.in-memory=false", "--redislock.fail-fast=" + failFast,
                "--redislock.connection.url=redis://127.0.0.1:" + REDIS.ports().get(0)))
                .hasMessageContaining("declare io.lettuce:lettuce-core:6.6.0.RELEASE");

        assertThat(log).containsPattern("Action:\\s+.*declare io\\.lettuce:lettuce-core");
    }
}
