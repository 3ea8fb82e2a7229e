package io.redislock.reactor.kinds;

import io.redislock.LockOptions;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.PlainDecorator;
import io.redislock.reactor.support.VirtualLocks;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.test.publisher.TestPublisher;

import static org.assertj.core.api.Assertions.assertThat;

/** The first of two keys is lost just as the second is acquired. A decorator stands in for the other thread. */
class WithLocksRaceTest {

    private static final Duration SECOND = Duration.ofSeconds(1);

    private final VirtualLocks virtual = new VirtualLocks();

    @BeforeEach
    void reportChanges() {
        virtual.store.watching(true);
    }

    @AfterEach
    void close() {
        virtual.close();
    }

    @Test
    void lossBeforeTheSecondKeyIsAttempted() {
        assertStartsOver(call(second -> second.doFirst(this::loseFirstKey)));
    }

    @Test
    void lossWhileTheSecondLockIsOnItsWay() {
        TestPublisher<RedisLock> late = TestPublisher.createNoncompliant(TestPublisher.Violation.DEFER_CANCELLATION);
        CompletableFuture<Boolean> call = call(second -> Mono.fromDirect(late));

        loseFirstKey();
        late.emit(virtual.locks.acquire("b").block());

        assertStartsOver(call);
    }

    @Test
    void lossAfterBothLocksWereFoundHeld() {
        assertStartsOver(call(second -> second.map(this::losingFirstKeyWhenChecked)));
    }

    private RedisLock losingFirstKeyWhenChecked(RedisLock lock) {
        return (RedisLock) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {RedisLock.class},
                (proxy, method, arguments) -> {
                    Object result = method.invoke(lock, arguments);
                    if (method.getName().equals("isAcquired")) {
                        loseFirstKey();
                    }
                    return result;
                });
    }

    private void loseFirstKey() {
        virtual.store.put("a", "another", SECOND);
    }

    /** @param change applies to the first acquisition of the second key */
    private CompletableFuture<Boolean> call(UnaryOperator<Mono<RedisLock>> change) {
        AtomicBoolean changed = new AtomicBoolean();
        return new PlainDecorator(virtual.locks) {
            @Override
            public Mono<RedisLock> acquireOrFail(String key, LockOptions options) {
                return super.acquireOrFail(key, options).transformDeferred(acquisition ->
                        key.equals("b") && !changed.getAndSet(true) ? change.apply(acquisition) : acquisition);
            }
        }.withLocks(List.of("a", "b"), LockOptions.defaults(),
                both -> Mono.just(both.values().stream().allMatch(RedisLock::isAcquired))).toFuture();
    }

    private void assertStartsOver(CompletableFuture<Boolean> call) {
        virtual.pass(SECOND.dividedBy(2));
        assertThat(call).isNotDone();
        assertThat(virtual.store.value("b")).as("given back during the wait").isEmpty();

        virtual.pass(SECOND);
        assertThat(call).isCompletedWithValue(true);
        assertThat(virtual.locks.inUse().held()).isEmpty();
    }
}
