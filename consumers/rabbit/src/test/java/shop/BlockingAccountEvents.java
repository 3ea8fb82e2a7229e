package shop;

import io.redislock.RedisLockException;
import io.redislock.reactor.BlockingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import java.time.Duration;
import org.springframework.amqp.ImmediateRequeueAmqpException;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.messaging.handler.annotation.Header;

/** The recipe for work that blocks. */
record BlockingAccountEvents(ReactiveRedisLocks locks, LockWaiter waiter, AccountEvents.Accounts accounts) {

    @RabbitListener(queues = "account-events")
    void onEvent(@Header("account") String id, String event) {
        try {
            waiter.run(Duration.ofMinutes(5), options -> BlockingLocks.of(locks)
                    .runWithLock("account:" + id, options, lock -> accounts.apply(id, event).block()));
        } catch (RedisLockException failure) {
            throw new ImmediateRequeueAmqpException(failure);
        }
    }
}
