package bank;

import io.redislock.reactor.BlockingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;

/** Scheduling is off, so that the tests do not depend on the time of day. */
@SpringBootApplication
class Bank {

    @Bean
    BlockingLocks blockingLocks(ReactiveRedisLocks locks) {
        return BlockingLocks.of(locks);
    }
}
