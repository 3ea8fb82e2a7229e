package io.redislock.spring.boot.recipes;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Leader;
import java.util.concurrent.CountDownLatch;
import reactor.core.publisher.Mono;

class SessionKeeper {

    interface Session {
        void start();

        void stop();
    }

    private final ReactiveRedisLocks locks;
    private final Session session;

    SessionKeeper(ReactiveRedisLocks locks, Session session) {
        this.locks = locks;
        this.session = session;
    }

    // snippet: leader-service
    @Leader("session")
    Mono<Boolean> session() {
        var termEnded = new CountDownLatch(1);
        return locks.withLockCallable("session", locks.defaults().reentrant().stopOnCancel(), lock -> {
            try {
                session.start();
                termEnded.await(); // start() may have swallowed the interrupt
                return true;
            } finally {
                session.stop();
            }
        }).doFinally(signal -> termEnded.countDown());
    }
    // end
}
