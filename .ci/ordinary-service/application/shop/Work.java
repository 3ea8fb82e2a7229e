package shop;

import java.io.IOException;
import java.time.Duration;
import java.time.LocalDate;
import java.util.Optional;
import org.springframework.data.redis.core.ReactiveStringRedisTemplate;
import org.springframework.r2dbc.core.DatabaseClient;
import org.springframework.stereotype.Component;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** What the recipes leave to their reader. It records what happens in the database. */
@Component
class Work implements OrderController.Payments, Products.Catalog, ReportCache.Reports, Jobs.Tasks, Bookings.Billing {

    /** So that requests that are sent together overlap. */
    private static final Duration REQUEST = Duration.ofMillis(200);

    /** So that the other instance, which asks every second, asks during each run. */
    private static final Duration JOB = Duration.ofMillis(1200);

    private final DatabaseClient database;
    private final ReactiveStringRedisTemplate redis;
    private final Optional<SlowWork> slowWork;

    Work(DatabaseClient database, ReactiveStringRedisTemplate redis, Optional<SlowWork> slowWork) {
        this.slowWork = slowWork;
        this.redis = redis;
        this.database = database;
    }

    @Override
    public Mono<String> findReceipt(String orderId) {
        return database.sql("SELECT 'receipt ' || subject FROM event WHERE kind = 'charge' AND subject = :id LIMIT 1")
                .bind("id", orderId).mapValue(String.class).one();
    }

    @Override
    public Mono<String> chargeAndSaveReceipt(String orderId) {
        return pause("charge", REQUEST).then(record("charge", orderId)).thenReturn("receipt " + orderId);
    }

    @Override
    public Mono<String> describe(String id) {
        return record("describe", id).then(Mono.delay(REQUEST))
                .then(id.equals("unknown") ? Mono.empty() : Mono.just("product " + id));
    }

    @Override
    public Mono<String> build(String id) {
        if (id.equals("failing")) {
            return record("failure", id).then(Mono.delay(JOB)).then(Mono.error(new IOException("The build fails")));
        }
        return record("build", id).then(Mono.delay(REQUEST)).thenReturn("report " + id);
    }

    @Override
    public Mono<Void> addInvoice(String room) {
        return Mono.delay(REQUEST).then(record("invoice", room));
    }

    @Override
    public Flux<String> customersToInvoice() {
        return Flux.just("1");
    }

    @Override
    public Mono<Void> invoiceIfDue(String customer) {
        return job("invoices");
    }

    @Override
    public Mono<Void> importPrices() {
        return job("prices");
    }

    @Override
    public Mono<Void> cleanUp() {
        return Boolean.getBoolean("shop.job-uses-redis") ? redis.hasKey("shop:setting").then(job("cleanup"))
                : job("cleanup");
    }

    @Override
    public Mono<Void> sendOutboxBatch() {
        return Mono.empty();
    }

    @Override
    public int archiveWithJdbc(LocalDate day) {
        job("archive").block();
        return 1;
    }

    private Mono<Void> job(String name) {
        return record(name, "start").then(pause(name, JOB)).then(record(name, "end"));
    }

    private Mono<?> pause(String work, Duration usual) {
        return slowWork.isPresent() && SlowWork.KINDS.contains(work) ? slowWork.get().run(work) : Mono.delay(usual);
    }

    private Mono<Void> record(String kind, String subject) {
        return database.sql("INSERT INTO event (kind, subject) VALUES (:kind, :subject)")
                .bind("kind", kind).bind("subject", subject).then();
    }
}
