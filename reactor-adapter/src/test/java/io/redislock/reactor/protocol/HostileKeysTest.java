package io.redislock.reactor.protocol;

import io.redislock.LockNotAcquiredException;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

/** Keys often come from requests. They reach the server as they are, and do nothing there but name a lock. */
class HostileKeysTest {

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn().withNewLocksForEachTest();

    static Stream<String> keys() {
        return Stream.of(
                "a\r\nFLUSHALL\r\n",
                "*1\r\n$8\r\nFLUSHALL\r\n",
                "$-1\r\n",
                "' .. redis.call('flushall') .. '",
                "before\0after",
                "*",
                "{}",
                "\u202etxt.exe",
                "k".repeat(65_536));
    }

    @ParameterizedTest
    @MethodSource("keys")
    void keyIsVerbatimOnTheServerAndHarmsNoOther(String key) {
        FIXTURE.redis().set("other", "untouched");

        Boolean held = FIXTURE.locks().withLock(key, lock -> lock.extend(Await.PATIENCE.multipliedBy(9))
                .then(FIXTURE.locks().query(key))
                .map(value -> value.equals(lock.value()))).block(Await.PATIENCE);
        RedisLock lock = FIXTURE.locks().acquire(key).block(Await.PATIENCE);
        String onTheServer = FIXTURE.redis().get(key);
        Boolean released = lock.release().block(Await.PATIENCE);

        assertThat(held).isTrue();
        assertThat(onTheServer).isEqualTo(lock.value());
        assertThat(released).isTrue();
        assertThat(FIXTURE.redis().dbsize()).isEqualTo(1);
        assertThat(FIXTURE.redis().get("other")).isEqualTo("untouched");
    }

    /** With the value a caller could release the lock of the other. */
    @Test
    void refusedCallerDoesNotLearnTheValueOfTheHolder() {
        String key = FIXTURE.freshKey();
        RedisLock holder = FIXTURE.locks().acquire(key).block(Await.PATIENCE);

        Throwable refused = catchThrowable(() -> FIXTURE.locks()
                .withLock(key, LocksFixture.PATIENT.noWait(), lock -> Mono.empty()).block(Await.PATIENCE));

        assertThat(refused).isInstanceOf(LockNotAcquiredException.class)
                .message().contains(key).doesNotContain(holder.value());
        assertThat(FIXTURE.locks().inUse().toString()).contains(key).doesNotContain(holder.value());
        holder.release().block(Await.PATIENCE);
    }
}
