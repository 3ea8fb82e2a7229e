package io.redislock.spring.boot.setup;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

import io.redislock.testsupport.RedisServer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Runs in a process of its own, because a filtering class loader hides nothing from the starter's own classes. */
@Tag("slow")
class BareClassPathTest {

    private static final Pattern NEEDED = Pattern.compile("(spring-(aop|beans|context|core|expression|jcl|boot"
            + "|boot-autoconfigure)|commons-logging|reactor-core|reactive-streams|lettuce-core|redis-authx-core"
            + "|slf4j-api|micrometer-(commons|observation)|netty-.*|reactive-redis-lock-.*)-\\d.*|.*classes");

    @Test
    void withoutSpringDataAndTransactionsAMethodLocksOrTheStartFails() throws IOException {
        String classPath = Stream.of(System.getProperty("java.class.path").split(File.pathSeparator))
                .filter(entry -> NEEDED.matcher(Path.of(entry).getFileName().toString()).matches())
                .collect(Collectors.joining(File.pathSeparator));
        Process service = new ProcessBuilder(System.getProperty("java.home") + "/bin/java", "-XX:TieredStopAtLevel=1",
                "-cp", classPath, BareClassPathApplication.class.getName(), RedisServer.shared().uri())
                .redirectErrorStream(true).start();
        try {
            assertThat(new String(service.getInputStream().readAllBytes()))
                    .contains("own locks: locked true", "unreadable: started")
                    .contains("excluded: locked false", "excluded for own locks: locked true")
                    .containsPattern("no locks: .*Job.run.*redislock.connection.url")
                    .containsPattern("unreadable and locked: .*Both.use.*TransactionStatus");
        } finally {
            service.destroyForcibly();
        }
    }
}
