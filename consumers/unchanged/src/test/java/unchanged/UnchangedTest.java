package unchanged;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import redis.embedded.RedisServer;
import redis.embedded.ports.EphemeralPortProvider;

/**
 * An application that takes no lock cannot tell that the starter is there, except by the lines of
 * {@code intended-differences.txt}. Each run leaves its facts and its log in {@code target}.
 */
class UnchangedTest {

    private static final int REDIS_PORT = new EphemeralPortProvider().next();
    private static RedisServer redis;

    @BeforeAll
    static void startRedis() throws IOException {
        redis = RedisServer.builder().port(REDIS_PORT).build();
        redis.start();
    }

    @AfterAll
    static void stopRedis() {
        redis.stop();
    }

    @ParameterizedTest
    @EnumSource
    void starterMakesOnlyTheIntendedDifferences(Application application) throws Exception {
        List<String> intended = Files.readAllLines(Path.of("target/test-classes/intended-differences.txt")).stream()
                .filter(line -> !line.isBlank() && !line.startsWith("#")).toList();
        List<String> without;
        List<String> with;
        try (Run plain = new Run(application, false); Run withStarter = new Run(application, true)) {
            without = plain.facts();
            with = withStarter.facts();
        }

        assertThat(without).contains("/echo response: a body").noneMatch(fact -> fact.contains("io.redislock"));
        assertThat(with).anyMatch(fact -> fact.endsWith(": reactiveRedisLocks"));
        assertThat(Stream.concat(onlyIn(without, with, "- "), onlyIn(with, without, "+ "))
                .filter(difference -> intended.stream().noneMatch(difference::matches)))
                .as("what %s loses (-) and gains (+) with the starter", application).isEmpty();
    }

    private static Stream<String> onlyIn(List<String> facts, List<String> others, String sign) {
        return facts.stream().filter(fact -> !others.contains(fact)).map(sign::concat);
    }

    /** It has its own JVM, because hooks and service loaders are global. */
    private static final class Run implements AutoCloseable {

        private final Path facts;
        private final Path log;
        private final Process process;

        Run(Application application, boolean withStarter) throws IOException {
            String name = application + (withStarter ? "-with" : "-without");
            facts = Path.of("target", name + ".txt");
            log = Path.of("target", name + ".log");
            boolean hasSpringData = application.classPath(false).contains("spring-data-redis");
            process = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                    "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", application.classPath(withStarter),
                    (hasSpringData ? "-Dspring.data.redis.url" : "-Dredislock.connection.url")
                            + "=redis://127.0.0.1:" + REDIS_PORT,
                    "-Dspring.cache.redis.key-prefix=" + name, Service.class.getName(), facts.toString())
                    .redirectErrorStream(true).redirectOutput(log.toFile()).start();
        }

        List<String> facts() throws IOException, InterruptedException {
            assertThat(process.waitFor(3, TimeUnit.MINUTES) && process.exitValue() == 0)
                    .as("the run with this log has succeeded:%n%s", Files.readString(log)).isTrue();
            return Files.readAllLines(facts);
        }

        @Override
        public void close() {
            process.destroyForcibly();
        }
    }
}
