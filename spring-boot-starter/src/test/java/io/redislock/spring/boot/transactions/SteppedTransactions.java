package io.redislock.spring.boot.transactions;

import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;

import io.r2dbc.spi.ConnectionFactories;
import io.redislock.LockListener;
import io.redislock.testsupport.Await;
import org.springframework.r2dbc.connection.R2dbcTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.reactive.GenericReactiveTransaction;
import org.springframework.transaction.reactive.TransactionSynchronizationManager;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** Transactions on H2 whose steps a test can pause or fail. Records them together with the release of locks. */
@SuppressWarnings("serial")
final class SteppedTransactions extends R2dbcTransactionManager implements LockListener {

    private final List<String> started = new CopyOnWriteArrayList<>();
    private final List<String> finished = new CopyOnWriteArrayList<>();
    private final Map<String, Sinks.Empty<Void>> gates = new ConcurrentHashMap<>();

    SteppedTransactions() {
        super(ConnectionFactories.get("r2dbc:h2:mem:///steps;DB_CLOSE_DELAY=-1"));
    }

    void pause(String... steps) {
        Arrays.stream(steps).forEach(step -> gates.put(step, Sinks.empty()));
    }

    void resume(String step) {
        gates.computeIfAbsent(step, absent -> Sinks.empty()).tryEmitEmpty();
    }

    void fail(String step) {
        gates.computeIfAbsent(step, absent -> Sinks.empty()).tryEmitError(new IllegalStateException(step + " failed"));
    }

    void awaitStart(String step) {
        Await.until(step + " has started", () -> started.contains(step));
    }

    /** The steps that have succeeded so far, in order. */
    String history() {
        return String.join(" ", finished);
    }

    /** How many transactions have started to begin and have not ended. */
    long open() {
        return started.stream().filter(step -> step.startsWith("begin")).count()
                - finished.stream().filter(step -> step.startsWith("commit") || step.startsWith("rollback")).count();
    }

    String historyAtRelease() {
        Await.until("the lock is released", () -> finished.contains("release"));
        return history();
    }

    /** Repetitions of a step are numbered: begin, begin2. */
    Mono<Void> step(String kind) {
        return Mono.defer(() -> {
            long earlier = started.stream().filter(step -> step.startsWith(kind)).count();
            String step = earlier == 0 ? kind : kind + (earlier + 1);
            started.add(step);
            Sinks.Empty<Void> gate = gates.get(step);
            return (gate == null ? Mono.<Void>empty() : gate.asMono()).doOnSuccess(none -> finished.add(step));
        });
    }

    @Override
    protected Mono<Void> doBegin(TransactionSynchronizationManager manager, Object transaction,
            TransactionDefinition definition) {
        return step("begin").then(super.doBegin(manager, transaction, definition));
    }

    @Override
    protected Mono<Void> doCommit(TransactionSynchronizationManager manager, GenericReactiveTransaction status) {
        return step("commit").then(super.doCommit(manager, status));
    }

    @Override
    protected Mono<Void> doRollback(TransactionSynchronizationManager manager, GenericReactiveTransaction status) {
        return step("rollback").then(super.doRollback(manager, status));
    }

    @Override
    public void released(String name, String key, Duration heldFor) {
        finished.add("release");
    }
}
