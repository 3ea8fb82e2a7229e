package io.redislock;

import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

import static org.assertj.core.api.Assertions.assertThat;

/** Whoever listens to one event implements one method, and a later version may add events. */
class LockListenerTest {

    static Stream<Named<Method>> events() {
        return Arrays.stream(LockListener.class.getDeclaredMethods()).filter(method -> !method.isSynthetic())
                .map(method -> Named.of(method.getName(), method));
    }

    @Test
    void thereIsAMethodForEachEvent() {
        assertThat(events().map(Named::getName)).containsExactlyInAnyOrder("acquired", "busyAttempt", "waiting",
                "waitEnded", "notAcquired", "unavailable", "abandoned", "extended", "suspect", "lost", "released",
                "releaseFailed", "refused", "unreplicated");
    }

    @ParameterizedTest
    @MethodSource("events")
    void eventIsADefaultMethodThatReturnsNothing(Method event) {
        assertThat(event.isDefault()).isTrue();
        assertThat(event.getReturnType()).isEqualTo(void.class);
        assertThat(event.getExceptionTypes()).isEmpty();
    }

    @ParameterizedTest
    @MethodSource("events")
    void eventNamesTheLockByMetricNameAndKeyFirst(Method event) {
        assertThat(List.of(event.getParameterTypes()).subList(0, 2)).containsExactly(String.class, String.class);
    }

    @Test
    void interfaceHoldsNothingElse() {
        assertThat(LockListener.class).isInterface().isPublic();
        assertThat(LockListener.class.getDeclaredFields()).filteredOn(field -> !field.isSynthetic()).isEmpty();
        assertThat(LockListener.class.getMethods()).noneMatch(method -> Modifier.isStatic(method.getModifiers()));
    }
}
