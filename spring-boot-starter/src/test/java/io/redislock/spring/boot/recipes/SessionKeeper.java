package io.redislock.spring.boot.recipes;

import io.redislock.spring.boot.Leader;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

class SessionKeeper {

    interface Session {
        void start();

        void stop();
    }

    private final Session session;

    SessionKeeper(Session session) {
        this.session = session;
    }

    // snippet: leader-service
    @Leader("session")
    Mono<Void> session() {
        return Mono.using(this::start, started -> Mono.<Void>never(), Session::stop)
                .subscribeOn(Schedulers.boundedElastic());
    }

    private Session start() {
        session.start();
        return session;
    }
    // end
}
