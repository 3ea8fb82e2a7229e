package io.redislock.spring.boot.shapes;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import io.redislock.spring.boot.shapes.ShapeApplication.Advice;
import io.redislock.spring.boot.shapes.ShapeApplication.CallTranscripts;
import io.redislock.spring.boot.support.FlushedLog;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;

/**
 * Crosses the {@link BeanShape shapes} that are nested in a subclass with the ordinary ways of making a bean. A shape
 * that is marked {@link Unlocked} must be refused, or else really run its body without the lock and draw one warning.
 * Its correct twin must run under the lock, and draw none.
 */
@ExtendWith(OutputCaptureExtension.class)
public abstract class WarningsContract {

    private final List<BeanShape> shapes = BeanShape.allIn(getClass());

    @TestFactory
    Stream<DynamicTest> aShapeIsRefusedOrLoggedExactlyIfItsBodyWouldRunUnlocked(CapturedOutput output) {
        return Stream.of(BeanCreation.COMPONENT, BeanCreation.LAZY, BeanCreation.PROTOTYPE, BeanCreation.BEAN_METHOD,
                BeanCreation.SCOPED_CLASS_PROXY, BeanCreation.CIRCULAR).flatMap(beanCreation -> {
                    int before = FlushedLog.read(output).length();
                    Map<BeanShape, CallTranscripts> seen = new HashMap<>();
                    shapes.stream().collect(Collectors.partitioningBy(WarningsContract::isRefused)).values().forEach(
                            group -> seen.putAll(new ShapeApplication(beanCreation, true).run(Advice.LOCKS, group)));
                    String log = FlushedLog.read(output).substring(before);
                    return shapes.stream().map(shape -> dynamicTest(shape.name() + " as " + beanCreation,
                            () -> check(shape, seen.get(shape), warningsAbout(shape, log))));
                });
    }

    private static boolean isRefused(BeanShape shape) {
        Unlocked mark = shape.type().getAnnotation(Unlocked.class);
        return mark != null && List.of(Unlocked.SELF_CALL, Unlocked.PUBLISHER_IN_THE_KEY).contains(mark.value());
    }

    private static List<String> warningsAbout(BeanShape shape, String log) {
        return log.lines().filter(line -> line.contains("@Locked on ") && line.contains(shape.type().getName() + "."))
                .toList();
    }

    private static void check(BeanShape shape, CallTranscripts transcripts, List<String> warnings) {
        Unlocked expected = shape.type().getAnnotation(Unlocked.class);
        if (isRefused(shape)) {
            assertThat(transcripts.whileFree()).as(shape.name()).isNotEmpty()
                    .allSatisfy(call -> assertThat(call).startsWith("refused").contains(expected.value()));
            return;
        }
        assertThat(transcripts.whileFree()).as(shape.name())
                .containsOnly(expected == null ? "ran locked, done" : "ran unlocked, done");
        if (expected == null || expected.value().isEmpty()) {
            assertThat(warnings).as(shape.name()).isEmpty();
        } else {
            assertThat(warnings).as(shape.name()).singleElement().asString().contains(expected.value());
        }
    }
}
