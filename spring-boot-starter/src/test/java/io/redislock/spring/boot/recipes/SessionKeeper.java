package io.redislock.spring.boot.recipes;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Leader;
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
        return locks.withLockCallable("session", locks.defaults().reentrant().stopOnCancel(), lock -> {
            try {
                session.start();
                Thread.sleep(Long.MAX_VALUE); // until the end of the term interrupts it
                return true;
            } finally {
                session.stop();
            }
        });
    }
    // end
}
