package bank;

import static io.redislock.RedisLockException.busy;
import static io.redislock.RedisLockException.unavailable;

import io.redislock.RedisLockException;
import io.redislock.reactor.BlockingLocks;
import org.slf4j.LoggerFactory;
import org.springframework.http.ProblemDetail;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;

@RestController
record DepositController(BlockingLocks blocking, Accounts accounts) {

    // snippet: mvc-handler
    @PostMapping("/accounts/{id}/deposits/{amount}")
    long deposit(@PathVariable long id, @PathVariable long amount) {
        return blocking.withLock("account:" + id, lock -> accounts.deposit(id, amount)); // @Transactional
    }

    @ExceptionHandler
    ProblemDetail lockFailed(RedisLockException failure) {
        if (busy().or(unavailable()).test(failure)) {
            return ProblemDetail.forStatus(busy().test(failure) ? 409 : 503);
        }
        LoggerFactory.getLogger(getClass()).error("Locked work has failed", failure);
        return ProblemDetail.forStatus(500); // the work has begun
    }
    // end
}
