package io.redislock.reactor.threads;

import io.redislock.testsupport.Await;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.Selector;
import java.util.concurrent.atomic.AtomicInteger;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/**
 * Blocks threads until it is closed, as a careless application does. What a test sees before that did not wait for
 * these threads, however slow the machine is.
 */
final class Gate implements AutoCloseable {

    private final AtomicInteger blocked = new AtomicInteger();
    private volatile boolean over;

    /** Keeps the calling thread, even if it is interrupted. */
    void block() {
        blocked.incrementAndGet();
        while (!over) {
            sleep(20);
        }
        blocked.decrementAndGet();
    }

    void awaitBlocked(int threads) {
        Await.until(threads + " threads are blocked", () -> blocked.get() >= threads);
    }

    void occupySharedSchedulers() {
        occupy(Schedulers.parallel(), Schedulers.DEFAULT_POOL_SIZE);
        occupy(Schedulers.single(), 1);
        occupy(Schedulers.boundedElastic(), Schedulers.DEFAULT_BOUNDED_ELASTIC_SIZE);
    }

    /** A task may queue behind one that blocks already, so tasks are added until every thread has one. */
    void occupy(Scheduler scheduler, int threads) {
        int all = blocked.get() + threads;
        Await.until("every thread of " + scheduler + " is blocked", () -> {
            scheduler.schedule(this::block);
            return blocked.get() >= all;
        });
    }

    /** In a selector, because BlockHound would end any other wait with an error, and spinning takes a core. */
    static void sleep(long millis) {
        Thread.interrupted();
        try (Selector nothing = Selector.open()) {
            nothing.select(millis);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void close() {
        over = true;
        Await.until("all threads are free again", () -> blocked.get() == 0);
    }
}
