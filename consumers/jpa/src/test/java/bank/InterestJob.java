package bank;

import static io.redislock.RedisLockException.busy;

import io.redislock.RedisLockException;
import io.redislock.reactor.BlockingLocks;
import java.time.Duration;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.stereotype.Component;

@Component
record InterestJob(BlockingLocks blocking, Accounts accounts) {

    // snippet: void-job
    @Scheduled(cron = "0 0 4 * * *", zone = "UTC")
    void addInterest() {
        var once = blocking.defaults().noWait().holdAtLeast(Duration.ofHours(12));
        try {
            blocking.runWithLock("interest", once, lock -> accounts.addInterest());
        } catch (RedisLockException failure) {
            if (!busy().test(failure)) {
                throw failure;
            }
        }
    }
    // end
}
