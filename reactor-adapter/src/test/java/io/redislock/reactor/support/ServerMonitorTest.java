package io.redislock.reactor.support;

import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

class ServerMonitorTest {

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn();

    @Test
    void readsAnArgumentThatIsLongerThanAnyScript() {
        List<List<String>> seen = new CopyOnWriteArrayList<>();
        try (ServerMonitor monitor = ServerMonitor.of(FIXTURE.server(), (micros, command) -> seen.add(command))) {
            FIXTURE.redis().echo("say \"a\"\n".repeat(10_000));
            FIXTURE.redis().echo("the end");
            monitor.awaitEcho("the end");
        }

        assertThat(seen).contains(List.of("ECHO", "say \\\"a\\\"\\n".repeat(10_000)));
    }

    @Test
    void reportsWhyItStoppedReading() {
        RuntimeException failure = new IllegalArgumentException("unexpected command");
        try (ServerMonitor monitor = ServerMonitor.of(FIXTURE.server(), (micros, command) -> {
            throw failure;
        })) {
            FIXTURE.redis().echo("the end");

            assertThatThrownBy(() -> monitor.awaitEcho("the end")).hasCause(failure);
        }
    }
}
