package io.redislock.spring.boot.structure;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.reactor.ForwardingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.internal.connection.SpringRedisLocks;
import java.lang.reflect.Modifier;
import java.util.Arrays;
import java.util.List;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.springframework.util.ReflectionUtils;
import reactor.core.publisher.Mono;

/** A default method that the engine replaces answers wrongly in a wrapper that forgets it. */
class WrappersTest {

    @Test
    void engineReplacesOnlySingleFlight() throws ClassNotFoundException {
        assertThat(replacedBy(Class.forName("io.redislock.reactor.DefaultReactiveRedisLocks")))
                .containsExactly("singleFlight/4");
    }

    @Test
    void startersBeanReplacesItToo() {
        assertThat(replacedBy(SpringRedisLocks.class)).contains("singleFlight/4");
    }

    @Test
    void subclassOfForwardingLocksMustImplementIt() throws NoSuchMethodException {
        assertThat(ForwardingLocks.class
                .getMethod("singleFlight", String.class, LockOptions.class, Mono.class, Function.class))
                .matches(method -> Modifier.isAbstract(method.getModifiers()), "is abstract");
    }

    private static List<String> replacedBy(Class<?> type) {
        return Arrays.stream(ReactiveRedisLocks.class.getMethods())
                .filter(method -> method.isDefault()
                        && !ReflectionUtils.findMethod(type, method.getName(), method.getParameterTypes()).isDefault())
                .map(method -> method.getName() + "/" + method.getParameterCount()).sorted().toList();
    }
}
