package io.redislock.reactor.observing;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockListener;
import io.redislock.LockLoss;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.internal.callbacks.SafeListener;
import io.redislock.reactor.internal.store.OutageReporter;
import io.redislock.reactor.internal.time.TimeSource;
import java.lang.reflect.Method;
import java.lang.reflect.Parameter;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Every event has a default body, so the compiler does not notice one that {@link SafeListener} leaves out. */
class SafeListenerTest {

    static Stream<Named<Method>> events() {
        return Stream.of(LockListener.class.getMethods()).map(method -> Named.of(method.getName(), method));
    }

    @ParameterizedTest
    @MethodSource("events")
    void eventReachesEveryListenerWithItsArguments(Method event) throws ReflectiveOperationException {
        List<Object> received = new ArrayList<>();
        LockListener recorder = (LockListener) Proxy.newProxyInstance(getClass().getClassLoader(),
                new Class<?>[] {LockListener.class},
                (proxy, method, arguments) -> received.add(Map.entry(method, List.of(arguments))));
        List<Object> sent = Stream.of(event.getParameters()).map(SafeListenerTest::argumentFor).toList();
        OutageReporter outages = OutageReporter.forLocks(TimeSource.SYSTEM, key -> "server");

        event.invoke(new SafeListener(List.of(recorder, recorder), outages), sent.toArray());

        assertThat(received).containsExactly(Map.entry(event, sent), Map.entry(event, sent));
    }

    private static Object argumentFor(Parameter parameter) {
        return Map.of(String.class, parameter.getName(), Duration.class, Duration.ofMillis(5), long.class, 7L,
                        LockLoss.class, LockLoss.EXPIRED,
                        LockUnavailableException.class, new LockUnavailableException("key", "no answer", null, true))
                .get(parameter.getType());
    }
}
