package io.redislock.reactor.internal.store;

import static io.redislock.reactor.support.FencingRequests.forNewToken;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.OwnerTokens;
import io.redislock.internal.protocol.SharedKeyBatch;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.time.TimeSource;
import java.lang.reflect.Proxy;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.core.scheduler.Scheduler;
import reactor.test.scheduler.VirtualTimeScheduler;

/** What is sent when, to a store whose event loop and answers the test controls. */
class SharedKeyCommandBatcherTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(2);
    private static final Duration EXPIRY = Duration.ofSeconds(30);
    private static final LockKey WRITE = LockKey.of("", "key");
    private static final LockKey READ = WRITE.with(SharingMode.READERS);
    private static final SharedKeyBatch.Reply REPLY =
            new SharedKeyBatch.Reply(List.of(OwnedReply.DONE, OwnedReply.ABSENT), AcquireReply.admitted(1, true));

    private final VirtualTimeScheduler timers = VirtualTimeScheduler.create();
    private final List<OwnerToken> token = List.of(new OwnerTokens(new SecureRandom()).next());
    private final List<Runnable> loop = new ArrayList<>();
    private final List<String> sent = new ArrayList<>();
    private final Sinks.One<Answer<SharedKeyBatch.Reply>> answer = Sinks.one();
    private final SharedKeyCommandBatcher batcher = new SharedKeyCommandBatcher(store(),
            new Deadlines(new TimeSource() {
        @Override
        public long nanoTime() {
            return timers.now(TimeUnit.NANOSECONDS);
        }

        @Override
        public long wallMillis() {
            return timers.now(TimeUnit.MILLISECONDS);
        }

        @Override
        public Scheduler timerScheduler() {
            return timers;
        }
    }));

    @Test
    void commandsOfOneLoopIterationShareACallAndGetTheirOwnReplies() {
        CompletableFuture<Answer<AcquireReply>> acquired =
                batcher.acquire(READ, token, EXPIRY, null, TIMEOUT).toFuture();
        CompletableFuture<Answer<OwnedReply>> first = batcher.release(READ, "a", TIMEOUT).toFuture();
        CompletableFuture<Answer<OwnedReply>> second = batcher.extend(READ, "b", EXPIRY, TIMEOUT).toFuture();
        Answer.Origin origin = new Answer.Origin() { };

        endTurn();
        answer.tryEmitValue(new Answer<>(REPLY, true, origin));

        assertThat(sent).containsExactly("release 0 a extend 30000 b acquire 1");
        assertThat(first).isCompletedWithValue(new Answer<>(OwnedReply.DONE, true, origin));
        assertThat(second).isCompletedWithValue(new Answer<>(OwnedReply.ABSENT, true, origin));
        assertThat(acquired).isCompletedWithValue(new Answer<>(REPLY.acquireReply(), true, origin));
    }

    @Test
    void renewalGetsItsReplyBeforeAReleaseWhoseSubscriberMayBlock() {
        List<String> told = new ArrayList<>();
        batcher.release(READ, "a", TIMEOUT).subscribe(own -> told.add("release " + own.reply()));
        batcher.renew(READ, "b", EXPIRY, null, TIMEOUT).subscribe(own -> told.add("renewal " + own.reply()));
        batcher.acquire(READ, token, EXPIRY, null, TIMEOUT).subscribe(own -> told.add("attempt"));

        endTurn();
        answer.tryEmitValue(new Answer<>(REPLY, false));

        assertThat(told).containsExactly("renewal ABSENT", "release DONE", "attempt");
    }

    @Test
    void eachGetsItsPartOfALateReply() {
        List<Object> late = new ArrayList<>();
        List.of(batcher.release(READ, "a", TIMEOUT), batcher.release(READ, "b", TIMEOUT),
                batcher.acquire(READ, token, EXPIRY, null, TIMEOUT)).forEach(command -> command.subscribe(null,
                        failure -> ((StoreFailure) failure).lateReply().subscribe(part -> late.add(part.reply()))));

        endTurn();
        answer.tryEmitError(StoreFailure.timedOut("late", null, true, Mono.empty(),
                Mono.just(new Answer<>(REPLY, false))));

        assertThat(late).containsExactly(OwnedReply.DONE, OwnedReply.ABSENT, REPLY.acquireReply());
    }

    @Test
    void renewalsWaitForEachOtherAndCancelledOnesAreNotSent() {
        batcher.renew(READ, "a", EXPIRY, null, TIMEOUT).subscribe();
        endTurn();
        batcher.renew(READ, "b", EXPIRY, null, TIMEOUT).subscribe().dispose();
        batcher.renew(READ, "c", EXPIRY, null, TIMEOUT).subscribe();

        timers.advanceTimeBy(TIMEOUT.dividedBy(100));

        assertThat(sent).containsExactly("prolong 30000 a prolong 30000 c acquire 0");
    }

    @Test
    void releaseDoesNotWaitWithARenewal() {
        batcher.renew(READ, "a", EXPIRY, null, TIMEOUT).subscribe();
        batcher.release(READ, "b", TIMEOUT).subscribe();

        endTurn();

        assertThat(sent).containsExactly("prolong 30000 a release 0 b acquire 0");
    }

    @Test
    void blockedEventLoopDoesNotKeepTheTimeoutFromStarting() {
        batcher.release(READ, "a", TIMEOUT).subscribe();

        timers.advanceTimeBy(TIMEOUT.dividedBy(100));
        assertThat(sent).containsExactly("release");

        endTurn();
        assertThat(sent).hasSize(1);
    }

    @Test
    void commandsThatDoNotFitKeepTheirOrder() {
        batcher.release(READ, "a", TIMEOUT).subscribe();
        batcher.acquire(WRITE, token, EXPIRY, null, TIMEOUT).subscribe();
        batcher.release(READ, "b", TIMEOUT).subscribe();
        batcher.acquire(READ, token, EXPIRY, forNewToken(EXPIRY), TIMEOUT).subscribe();
        batcher.release(READ, "c", TIMEOUT).subscribe();
        batcher.extend(READ, "d", EXPIRY, TIMEOUT.plusMillis(1)).subscribe();
        batcher.release(READ.with(new SharingMode(SharingMode.Kind.PERMITS, 2)), "e", TIMEOUT.plusMillis(1))
                .subscribe();

        endTurn();

        assertThat(sent).containsExactly("release", "acquire", "release", "acquire", "release", "extend", "release");
    }

    @Test
    void callHasABoundedSize() {
        Flux.range(0, 130).flatMap(each -> batcher.release(READ, "a", TIMEOUT)).subscribe();

        endTurn();

        assertThat(sent).containsExactly("release 0 a ".repeat(128) + "acquire 0", "release 0 a release 0 a acquire 0");
    }

    private void endTurn() {
        loop.forEach(Runnable::run);
        loop.clear();
    }

    private LockStore store() {
        SharedKeyBatchStore together = (key, batch, timeout) -> answer.asMono()
                .doOnSubscribe(call ->
                        sent.add(batch.encodeReleasesAndExtensions() + "acquire " + batch.tokens().size()));
        return (LockStore) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {LockStore.class},
                (store, method, arguments) -> switch (method.getName()) {
                    case "batches" -> together;
                    case "afterwards" -> loop.add((Runnable) arguments[2]);
                    default -> Mono.never().doOnSubscribe(call -> sent.add(method.getName()));
                });
    }
}
