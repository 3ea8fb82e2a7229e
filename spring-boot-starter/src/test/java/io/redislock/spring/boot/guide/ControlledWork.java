package io.redislock.spring.boot.guide;

import io.redislock.testsupport.Await;
import java.time.LocalDate;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** The application's own code in the guide, shared by both instances. Each run lasts until the test ends it. */
final class ControlledWork
        implements OrderController.Payments, Products.Catalog, ReportCache.Reports, Jobs.Tasks, Bookings.Billing {

    final Set<String> toInvoice = ConcurrentHashMap.newKeySet();

    private final Map<String, String> receipts = new ConcurrentHashMap<>(Map.of("paid", "receipt"));
    private final BlockingQueue<Sinks.One<String>> runs = new LinkedBlockingQueue<>();

    /** Waits for a run to begin. */
    Sinks.One<String> awaitNextRun() {
        Await.until("a run begins", () -> !runs.isEmpty());
        return runs.remove();
    }

    /** The runs that the test has not taken with {@link #awaitNextRun()}. */
    int unexpectedRuns() {
        return runs.size();
    }

    @Override
    public Mono<String> findReceipt(String orderId) {
        return Mono.fromSupplier(() -> receipts.get(orderId));
    }

    @Override
    public Mono<String> chargeAndSaveReceipt(String orderId) {
        return run().doOnNext(receipt -> receipts.put(orderId, receipt));
    }

    @Override
    public Mono<String> describe(String id) {
        return run();
    }

    @Override
    public Mono<String> build(String id) {
        return run();
    }

    @Override
    public Flux<String> customersToInvoice() {
        return Flux.fromIterable(List.copyOf(toInvoice));
    }

    @Override
    public Mono<Void> invoiceIfDue(String customer) {
        return run().doOnNext(done -> toInvoice.remove(customer)).then();
    }

    @Override
    public Mono<Void> importPrices() {
        return run().then();
    }

    @Override
    public Mono<Void> cleanUp() {
        return run().then();
    }

    @Override
    public Mono<Void> sendOutboxBatch() {
        return run().then();
    }

    @Override
    public int archiveWithJdbc(LocalDate day) {
        run().block(Await.PATIENCE);
        return 1;
    }

    @Override
    public Mono<Void> addInvoice(String room) {
        return run().then();
    }

    private Mono<String> run() {
        return Mono.defer(() -> {
            Sinks.One<String> outcome = Sinks.one();
            runs.add(outcome);
            return outcome.asMono();
        });
    }
}
