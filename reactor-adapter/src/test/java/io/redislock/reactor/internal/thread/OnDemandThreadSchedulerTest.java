package io.redislock.reactor.internal.thread;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.testsupport.Await;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import reactor.core.Disposable;
import reactor.core.scheduler.NonBlocking;

class OnDemandThreadSchedulerTest {

    private final AtomicBoolean retained = new AtomicBoolean();
    private final OnDemandThreadScheduler own = new OnDemandThreadScheduler("own", false, retained::get, null);

    @Test
    void retainedThreadStaysUntilItIsUnused() {
        retained.set(true);
        Thread thread = thread();
        assertThat(thread()).isSameAs(thread).isInstanceOf(NonBlocking.class).matches(Thread::isDaemon);

        retained.set(false);
        own.stopThreadIfUnused();

        Await.until("it has ended", () -> !thread.isAlive());
    }

    @Test
    void threadEndsWhenItsLastTaskIsCancelled() {
        Disposable later = own.schedule(() -> { }, 1, TimeUnit.HOURS);
        Thread thread = thread();
        assertThat(thread()).isSameAs(thread);

        later.dispose();

        Await.until("it has ended", () -> !thread.isAlive());
    }

    @Test
    void noTaskIsLostWhileTheThreadEnds() {
        AtomicInteger ran = new AtomicInteger();

        IntStream.range(0, 500).forEach(i -> {
            own.schedule(ran::incrementAndGet);
            while (i % 2 == 0 && ran.get() <= i) {
                Thread.yield();
            }
        });

        Await.until("all have run", () -> ran.get() == 500);
    }

    /** The thread serves all callers, and is started by whichever comes first. */
    @Test
    void threadInheritsNoThreadLocal() {
        InheritableThreadLocal<String> tenant = new InheritableThreadLocal<>();
        CompletableFuture<String> seen = new CompletableFuture<>();
        CompletableFuture<String> seenWhereBlockingIsAllowed = new CompletableFuture<>();

        tenant.set("acme");
        own.schedule(() -> seen.complete(tenant.get()));
        new OnDemandThreadScheduler("other", true, () -> false, null)
                .schedule(() -> seenWhereBlockingIsAllowed.complete(tenant.get()));
        tenant.remove();

        assertThat(seen.join()).isNull();
        assertThat(seenWhereBlockingIsAllowed.join()).isNull();
    }

    @Test
    void threadInheritsTheClassLoaderOfTheApplication() {
        ClassLoader before = Thread.currentThread().getContextClassLoader();
        ClassLoader application = new ClassLoader(before) { };

        Thread.currentThread().setContextClassLoader(application);
        try {
            assertThat(own.newThread("", () -> { }).getContextClassLoader()).isSameAs(application);
        } finally {
            Thread.currentThread().setContextClassLoader(before);
        }
    }

    private Thread thread() {
        CompletableFuture<Thread> thread = new CompletableFuture<>();
        own.schedule(() -> thread.complete(Thread.currentThread()));
        return thread.join();
    }
}
