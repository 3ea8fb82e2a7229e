package io.redislock.spring.boot.transactions;

import static io.redislock.RedisLockException.busy;
import static io.redislock.RedisLockException.unavailable;

import java.time.Duration;
import java.util.List;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import org.springframework.r2dbc.core.DatabaseClient;
import org.springframework.transaction.annotation.Transactional;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.retry.Retry;

/** The code on the page about money. */
final class Transfers {

    private final ReactiveRedisLocks locks;
    private final Ledger ledger;

    Transfers(ReactiveRedisLocks locks, Ledger ledger) {
        this.locks = locks;
        this.ledger = ledger;
    }

    // snippet: money-lock
    Mono<Void> transfer(String id, String from, String to, long amount) {
        LockOptions options = locks.defaults().finishOnCancel().fenced();
        return locks.withLocks(List.of("account:" + from, "account:" + to), options, held -> ledger.book(id,
                        new Entry(from, -amount, held.get("account:" + from).fencingToken().orElseThrow()),
                        new Entry(to, amount, held.get("account:" + to).fencingToken().orElseThrow())))
                .retryWhen(Retry.backoff(3, Duration.ofMillis(200))
                        .filter(busy().or(unavailable()))
                        .onRetryExhaustedThrow((spec, last) -> last.failure()));
    }

    record Entry(String account, long amount, long token) {
    }
    // end

    static class Ledger {

        private final DatabaseClient database;

        Ledger(DatabaseClient database) {
            this.database = database;
        }

        // snippet: money-transaction
        @Transactional(rollbackFor = Exception.class)
        public Mono<Void> book(String id, Entry... entries) {
            return database.sql("INSERT INTO transfer (id) VALUES (:id)").bind("id", id).then()
                    .thenMany(Flux.just(entries).concatMap(entry -> fence(entry).then(add(entry))))
                    .then();
        }

        private Mono<Long> fence(Entry entry) {
            return database.sql("UPDATE account SET token = :token WHERE id = :id AND token <= :token")
                    .bind("id", entry.account()).bind("token", entry.token())
                    .fetch().rowsUpdated().filter(rows -> rows == 1)
                    .switchIfEmpty(Mono.error(() -> new Refused("unknown account, or the lock has a later holder")));
        }

        private Mono<Void> add(Entry entry) {
            return database.sql("SELECT balance FROM account WHERE id = :id").bind("id", entry.account())
                    .mapValue(Long.class).one()
                    .map(balance -> Math.addExact(balance, entry.amount())).filter(balance -> balance >= 0)
                    .switchIfEmpty(Mono.error(() -> new Refused("insufficient funds")))
                    .flatMap(balance -> database.sql("UPDATE account SET balance = :balance WHERE id = :id")
                            .bind("id", entry.account()).bind("balance", balance).then());
        }
        // end
    }

    static final class Refused extends Exception {

        private static final long serialVersionUID = 1L;

        Refused(String reason) {
            super(reason);
        }
    }
}
