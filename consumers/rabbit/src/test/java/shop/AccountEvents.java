package shop;

import io.redislock.RedisLockException;
import io.redislock.reactor.ReactiveRedisLocks;
import java.time.Duration;
import org.springframework.amqp.ImmediateRequeueAmqpException;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.messaging.handler.annotation.Header;
import org.springframework.stereotype.Component;
import reactor.core.publisher.Mono;

@Component
class AccountEvents {

    interface Accounts {
        Mono<Void> apply(String accountId, String event);
    }

    private final ReactiveRedisLocks locks;
    private final LockWaiter waiter;
    private final Accounts accounts;

    AccountEvents(ReactiveRedisLocks locks, LockWaiter waiter, Accounts accounts) {
        this.locks = locks;
        this.waiter = waiter;
        this.accounts = accounts;
    }

    // snippet: rabbit-listener
    @RabbitListener(queues = "account-events")
    void onEvent(@Header("account") String id, String event) {
        try {
            waiter.run(Duration.ofMinutes(5),
                    options -> locks.withLock("account:" + id, options, lock -> accounts.apply(id, event)).block());
        } catch (RedisLockException failure) {
            throw new ImmediateRequeueAmqpException(failure); // even with default-requeue-rejected=false
        }
    }
    // end
}
