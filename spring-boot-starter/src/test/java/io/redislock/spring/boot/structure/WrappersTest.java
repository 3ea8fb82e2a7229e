package io.redislock.spring.boot.structure;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.ForwardingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.micrometer.ObservedLocks;
import io.redislock.spring.boot.internal.connection.SpringRedisLocks;
import io.redislock.spring.boot.internal.transaction.TransactionAwareLocks;
import io.redislock.test.InMemoryLocks;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.util.ReflectionUtils;

/** A default method that the engine replaces answers wrongly in a wrapper that forgets it, and nothing complains. */
class WrappersTest {

    @Test
    void engineReplacesTheDefaultMethodsThatTheJavadocTellsDecoratorsToDelegate() throws ClassNotFoundException {
        assertThat(replacedBy(Class.forName("io.redislock.reactor.DefaultReactiveRedisLocks"))).containsExactly(
                "defaults/0", "holds/0", "inUse/0", "inspect/1", "lastOutage/0", "notifications/0", "revoke/1",
                "singleFlight/4");
    }

    @ParameterizedTest
    @ValueSource(classes = {ObservedLocks.class, SpringRedisLocks.class, InMemoryLocks.class,
        TransactionAwareLocks.class})
    void wrapperReplacesThemToo(Class<?> wrapper) throws ClassNotFoundException {
        assertThat(replacedBy(wrapper))
                .containsAll(replacedBy(Class.forName("io.redislock.reactor.DefaultReactiveRedisLocks")));
    }

    @Test
    void forwardingLocksReplaceThemAllButSingleFlight() throws ClassNotFoundException {
        assertThat(replacedBy(Class.forName("io.redislock.reactor.DefaultReactiveRedisLocks")))
                .filteredOn(method -> !method.equals("singleFlight/4"))
                .containsExactlyElementsOf(replacedBy(ForwardingLocks.class));
    }

    private static List<String> replacedBy(Class<?> type) {
        return Arrays.stream(ReactiveRedisLocks.class.getMethods())
                .filter(method -> method.isDefault()
                        && !ReflectionUtils.findMethod(type, method.getName(), method.getParameterTypes()).isDefault())
                .map(method -> method.getName() + "/" + method.getParameterCount()).sorted().toList();
    }
}
