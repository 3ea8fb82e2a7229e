package shop;

import static io.redislock.RedisLockException.busy;
import static io.redislock.RedisLockException.unavailable;

import io.redislock.LockOptions;
import io.redislock.RedisLockException;
import io.redislock.reactor.ReactiveRedisLocks;
import java.time.Duration;
import java.time.Instant;
import java.util.function.Consumer;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.stereotype.Component;
import reactor.core.publisher.Mono;

// snippet: lock-waiter
@Component
record LockWaiter(ReactiveRedisLocks locks, ConfigurableApplicationContext context) {

    void run(Duration maxWait, Consumer<LockOptions> oneLockCall) {
        var deadline = Instant.now().plus(maxWait);
        var options = locks.defaults().name("messages").waitAtMost(Duration.ofSeconds(2)).finishOnCancel()
                .autoRenew(Duration.ofMinutes(2));
        while (true) {
            try {
                oneLockCall.accept(options);
                return;
            } catch (RedisLockException failure) {
                if (!busy().or(unavailable()).test(failure)) {
                    throw failure;
                }
                // Also pauses before giving up, because the broker may deliver the message again at once.
                Mono.delay(Duration.ofSeconds(1)).block();
                if (context.isClosed() || Instant.now().isAfter(deadline)) {
                    throw failure;
                }
            }
        }
    }
}
// end
