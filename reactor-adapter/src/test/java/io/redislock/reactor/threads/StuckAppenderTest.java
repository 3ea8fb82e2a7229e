package io.redislock.reactor.threads;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.ClientOptions;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.thread.LibraryThreads;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import java.io.PrintStream;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** The application's log does not take the library's lines, as when its pipe is full. */
class StuckAppenderTest {

    /** More than there are threads for losses. */
    private static final int LOCKS = 300;

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onTheSharedServer();

    private final LoggedLines log = new LoggedLines();
    private final CompletableFuture<Void> stuck = new CompletableFuture<>();
    private final CompletableFuture<Void> flowing = new CompletableFuture<>();

    @BeforeEach
    void holdUpTheLog() {
        System.setErr(new PrintStream(System.err, true) {

            @Override
            public void println(String line) {
                if (line.contains("io.redislock")) {
                    stuck.complete(null);
                    flowing.join();
                }
                super.println(line);
            }
        });
    }

    @AfterEach
    void restoreTheLog() {
        flowing.complete(null);
        log.close();
    }

    @Test
    @Tag("slow")
    void allWorkIsCancelledWhenItsLeasesEndAndTheLocksClose() {
        FaultProxy proxy = FIXTURE.proxy();
        ReactiveRedisLocks locks = FIXTURE.locks(FIXTURE.client(proxy.uri(), ClientOptions.create()),
                builder -> builder.closeTimeout(Duration.ZERO));
        LockOptions brief = LocksFixture.PATIENT.expiry(Duration.ofSeconds(3));
        AtomicInteger running = new AtomicInteger();
        CompletableFuture<Long> lost = Flux.range(0, LOCKS).flatMap(each -> locks.withLock(FIXTURE.freshKey(), brief,
                        lock -> Mono.never().doFirst(running::incrementAndGet).doOnCancel(running::decrementAndGet))
                .onErrorReturn(LockLostException.class, each), LOCKS).count().toFuture();
        Await.until("all work runs", () -> running.get() == LOCKS);

        proxy.blackhole(true);

        Await.until("all work is cancelled", () -> running.get() == 0);
        assertThat(lost).succeedsWithin(Await.PATIENCE).isEqualTo((long) LOCKS);
        assertThat(locks.close().toFuture()).succeedsWithin(Await.PATIENCE);
        flowing.complete(null);
        Await.until("no line is missing", () -> log.with("was lost").size() >= LOCKS);
    }

    @Test
    void offloadedCodeDoesNotWaitForAWarning() {
        Runnable warn = () -> AsyncLogger.of(StuckAppenderTest.class).warnSynchronouslyIfAllowed("a mistake");

        assertThat(CompletableFuture.runAsync(warn, LibraryThreads.INSTANCE::runOnOtherThread))
                .succeedsWithin(Await.PATIENCE);
        assertThat(stuck).succeedsWithin(Await.PATIENCE);
    }

    @Test
    void linesBeyondTheBoundAreCounted() {
        AsyncLogger lines = AsyncLogger.of(StuckAppenderTest.class);
        assertThat(CompletableFuture.runAsync(() -> lines.info("first"))).succeedsWithin(Await.PATIENCE);
        assertThat(stuck).succeedsWithin(Await.PATIENCE);

        for (int line = 0; line < 12_000; line++) {
            lines.info("one of many");
        }
        flowing.complete(null);

        Await.until("the loss is reported", () -> !log.with("lines were dropped").isEmpty());
        int written = log.with("one of many").size();
        assertThat(written).isBetween(9_000, 10_000);
        assertThat(Integer.parseInt(log.with("lines were dropped").get(0).replaceAll(".* (\\d+) log lines.*", "$1")))
                .isGreaterThanOrEqualTo(12_000 - written);
    }

    @Test
    void closingWaitsForLinesThatAreBeingWritten() {
        ReactiveRedisLocks locks = FIXTURE.locks(builder -> builder);
        assertThat(CompletableFuture.runAsync(() -> AsyncLogger.of(StuckAppenderTest.class).info("last words")))
                .succeedsWithin(Await.PATIENCE);
        assertThat(stuck).succeedsWithin(Await.PATIENCE);

        CompletableFuture<Void> closed = locks.close().toFuture();

        assertThat(Await.within(Duration.ofMillis(100), closed::isDone)).isFalse();
        flowing.complete(null);
        assertThat(closed).succeedsWithin(Await.PATIENCE);
    }
}
