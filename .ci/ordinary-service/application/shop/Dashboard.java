package shop;

import static java.util.stream.Collectors.joining;

import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import java.util.Objects;
import java.util.stream.Stream;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** What an operator would chart. Actuator would need a request for each meter and outcome. */
@RestController
class Dashboard {

    private final MeterRegistry registry;

    Dashboard(MeterRegistry registry) {
        this.registry = registry;
    }

    /** A line for each series, as in "redislock.hold released=12". Series that differ in other tags share a label. */
    @GetMapping("/dashboard/counts")
    String counts() {
        return registry.getMeters().stream().filter(meter -> isCharted(meter.getId()))
                .map(meter -> label(meter.getId()) + "=" + count(meter)).collect(joining("\n"));
    }

    @GetMapping("/dashboard/threads")
    String threads() {
        return Thread.getAllStackTraces().keySet().stream().map(Thread::getName).collect(joining("\n"));
    }

    private static boolean isCharted(Meter.Id id) {
        return id.getName().startsWith("redislock.") || id.getName().equals("tasks.scheduled.execution")
                || "/stock/{id}".equals(id.getTag("uri"));
    }

    private static String label(Meter.Id id) {
        return Stream.of(id.getName(), id.getTag("outcome"), id.getTag("reason"))
                .filter(Objects::nonNull).collect(joining(" "));
    }

    private static long count(Meter meter) {
        if (meter instanceof Timer timer) {
            return timer.count();
        }
        return meter instanceof Counter counter ? (long) counter.count() : 0;
    }
}
