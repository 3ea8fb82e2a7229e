package io.redislock.examples.moving;

import io.redislock.reactor.ReactiveRedisLocks;
import java.time.Duration;
import java.util.UUID;
import reactor.core.publisher.Mono;

/** Replaces a job that unlocks only if it fails. */
record KeptAfterSuccess(ReactiveRedisLocks locks) {

    // snippet: kept-after-success
    Mono<Void> runOnce(Mono<Void> job, Duration pause) {
        return locks.withLock("job", locks.defaults().noWait(), lock -> locks.query("job:done").hasElement()
                .filter(done -> !done)
                .flatMap(due -> job.then(locks.take("job:done", UUID.randomUUID().toString(), pause)))
                .then());
    }
    // end
}
