package io.redislock.reactor.observing;

import static org.assertj.core.api.Assertions.assertThat;

import io.opentelemetry.api.trace.TraceId;
import io.opentelemetry.javaagent.OpenTelemetryAgent;
import io.redislock.testsupport.EmbeddedRedis;
import java.net.URISyntaxException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs {@link TracedCallersApplication} under OpenTelemetry's Java agent, which prints its spans and sends nothing
 * anywhere.
 */
@Tag("slow")
class OpenTelemetryAgentTest {

    private static final Pattern CODE = Pattern.compile("seen (\\w+) (\\w+) (\\d+) (\\w{32})");
    /** A span whose key or expiry names its caller. The statement may be any of its attributes. */
    private static final Pattern COMMAND =
            Pattern.compile("'(\\w+)' : (\\w{32}) .*?( own-| contended \\w+ NX GET PX 90)(\\d+)([^,}]*)");
    private static final String CALLERS_PREFIX = "0".repeat(16);

    private static List<Seen> code;
    private static List<Seen> commands;

    private record Seen(String kind, String detail, int caller, String trace) {

        boolean inOwnTrace() {
            return trace.equals(TracedCallersApplication.traceOf(caller));
        }

        boolean inNoTrace() {
            return !TraceId.isValid(trace);
        }
    }

    @BeforeAll
    static void runTheCallers(@TempDir Path folder) throws Exception {
        Path out = folder.resolve("out");
        Path err = folder.resolve("err");
        try (EmbeddedRedis redis = EmbeddedRedis.start()) {
            Process process = underAgent(redis.uri()).redirectOutput(out.toFile()).redirectError(err.toFile()).start();
            try {
                boolean succeeded = process.waitFor(4, TimeUnit.MINUTES) && process.exitValue() == 0;
                assertThat(succeeded).as(Files.readString(err).replaceAll("(?m)^.*SpanExporter.*\\R", "")).isTrue();
            } finally {
                process.destroyForcibly();
            }
        }
        code = CODE.matcher(Files.readString(out)).results()
                .map(line -> new Seen(line.group(1), line.group(2), Integer.parseInt(line.group(3)), line.group(4)))
                .toList();
        commands = COMMAND.matcher(Files.readString(err)).results()
                .map(span -> new Seen(span.group(1) + span.group(3), span.group(5), Integer.parseInt(span.group(4)),
                        parentTrace(span.group(2))))
                .toList();
    }

    /** A span without a parent begins a trace with a random ID. */
    private static String parentTrace(String trace) {
        return trace.startsWith(CALLERS_PREFIX) ? trace : TraceId.getInvalid();
    }

    private static ProcessBuilder underAgent(String redis) throws URISyntaxException {
        Path agent = Path.of(OpenTelemetryAgent.class.getProtectionDomain().getCodeSource().getLocation().toURI());
        ProcessBuilder java = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-javaagent:" + agent,
                "-Dotel.traces.exporter=console", "-Dotel.metrics.exporter=none", "-Dotel.logs.exporter=none",
                // The cloud detectors would ask a metadata service.
                "-Dotel.java.enabled.resource.providers=io.opentelemetry.sdk.autoconfigure.EnvironmentResourceProvider",
                "-Dotel.resource.providers.aws.enabled=false", "-Dotel.resource.providers.azure.enabled=false",
                "-Dotel.resource.providers.gcp.enabled=false", "-Dotel.resource.providers.cloudfoundry.enabled=false",
                "-Dotel.instrumentation.common.db.query-sanitization.enabled=false",
                "-cp", System.getProperty("java.class.path"), TracedCallersApplication.class.getName(), redis);
        java.environment().keySet().removeIf(name -> name.startsWith("OTEL_"));
        return java;
    }

    @Test
    void workAndSubscribersRunInTheirCallersTrace() {
        assertThat(code).filteredOn(seen -> !seen.detail.equals("listener")).allMatch(Seen::inOwnTrace)
                .extracting(Seen::detail)
                .containsOnly("work", "completion", "cancel", "LockLostException", "LockNotAcquiredException");
    }

    @Test
    void listenersRunInNoOtherCallersTrace() {
        assertThat(code).filteredOn(seen -> seen.detail.equals("listener")).isNotEmpty()
                .allMatch(seen -> seen.inOwnTrace() || seen.inNoTrace());
    }

    @Test
    void anAttemptThatAReleaseSendsIsInTheWaitersTrace() {
        assertThat(commands).filteredOn(seen -> seen.kind.startsWith("SET contended"))
                .hasSizeGreaterThanOrEqualTo(TracedCallersApplication.CALLERS).allMatch(Seen::inOwnTrace);
    }

    @Test
    void renewalsAreInTheHoldersTrace() {
        assertThat(commands).filteredOn(seen -> seen.kind.startsWith("EVALSHA") && seen.detail.endsWith(" 6000"))
                .isNotEmpty().allMatch(Seen::inOwnTrace);
    }

    @Test
    void noCommandIsInAnotherCallersTrace() {
        assertThat(commands).isNotEmpty().allMatch(seen -> seen.inOwnTrace() || seen.inNoTrace());
    }
}
