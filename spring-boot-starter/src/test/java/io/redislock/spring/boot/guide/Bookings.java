package io.redislock.spring.boot.guide;

import io.redislock.spring.boot.Locked;
import java.time.LocalDate;
import java.util.Map;
import org.springframework.r2dbc.core.DatabaseClient;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;
import reactor.core.publisher.Mono;

// snippet: guide-transaction
@Service
class Bookings {

    interface Billing {
        Mono<Void> addInvoice(String room); // in the same database
    }

    private final DatabaseClient database;
    private final Billing billing;

    Bookings(DatabaseClient database, Billing billing) {
        this.database = database;
        this.billing = billing;
    }

    @Locked("'room:' + #room")
    @Transactional(rollbackFor = Exception.class)
    public Mono<Boolean> book(String room, LocalDate from, LocalDate to) {
        Map<String, Object> stay = Map.of("room", room, "from", from, "to", to);
        return database.sql("SELECT COUNT(*) FROM booking WHERE room = :room AND arrival < :to AND departure > :from")
                .bindValues(stay).mapValue(Long.class).one()
                .filter(overlapping -> overlapping == 0)
                .flatMap(free -> database.sql("INSERT INTO booking VALUES (:room, :from, :to)").bindValues(stay).then()
                        .then(billing.addInvoice(room)).thenReturn(true))
                .defaultIfEmpty(false);
    }
}
// end
