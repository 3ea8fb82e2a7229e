package io.redislock.reactor.work;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.PlainDecorator;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.reactivestreams.Publisher;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** A future passes a fatal error on as a signal. Some of Reactor's operators throw it instead, and signal nothing. */
class SignalledFatalErrorTest {

    private final VirtualLocks on = new VirtualLocks();
    private final ReactiveRedisLocks locks = on.locks;
    private final CompletableFuture<RedisLock> future = new CompletableFuture<>();
    private final Mono<RedisLock> failing = Mono.fromFuture(future);
    private final ReactiveRedisLocks decorated = new PlainDecorator(locks) {
        @Override
        public Mono<RedisLock> acquireOrFail(String key, LockOptions options) {
            return key.equals("b") ? failing : super.acquireOrFail(key, options);
        }
    };

    @AfterEach
    void close() {
        on.close();
    }

    @ParameterizedTest
    @ValueSource(strings = {"usingWhen: acquisition", "usingWhen: step", "usingWhen: work", "withLock: acquisition",
        "withLock: work", "withLocks: acquisition", "withLocks: work", "singleFlight: lookup", "singleFlight: work",
        "whileLeader: acquisition", "whileLeader: work"})
    void errorEndsTheCallAndLeavesNoKey(String where) {
        Publisher<?> call = switch (where) {
            case "usingWhen: acquisition" -> RedisLock.usingWhen(failing, Mono::just);
            case "usingWhen: step" -> RedisLock.usingWhen(locks.acquireOrFail("a").then(failing), Mono::just);
            case "usingWhen: work" -> RedisLock.usingWhen(
                    locks.acquireOrFail("a").then(locks.acquireOrFail("c")), lock -> failing);
            case "withLock: acquisition" -> decorated.withLock("b", Mono::just);
            case "withLock: work" -> locks.withLock("a", lock -> failing);
            case "withLocks: acquisition" -> decorated.withLocks(List.of("a", "b"), Mono::just);
            case "withLocks: work" -> locks.withLocks(List.of("a", "b"), all -> failing);
            case "singleFlight: lookup" -> locks.singleFlight("a", failing, Mono::just);
            case "singleFlight: work" -> locks.singleFlight("a", Mono.empty(), lock -> failing);
            case "whileLeader: acquisition" -> decorated.whileLeader("b", Mono::just);
            default -> locks.whileLeader("a", lock -> failing);
        };
        List<Throwable> errors = new ArrayList<>();
        Flux.from(call).subscribe(null, errors::add);
        NoClassDefFoundError missing = new NoClassDefFoundError("on purpose");

        future.completeExceptionally(missing);
        on.pass(Duration.ofSeconds(1));

        assertThat(errors).containsExactly(missing);
        assertThat(on.store.value("a")).isEmpty();
    }
}
