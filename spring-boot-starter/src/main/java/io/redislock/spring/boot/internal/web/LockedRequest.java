package io.redislock.spring.boot.internal.web;

import io.netty.buffer.ByteBuf;
import io.redislock.reactor.internal.kept.KeepingResponse;
import io.redislock.reactor.internal.kept.LeaseOwner;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.EnclosingRequest;
import io.redislock.reactor.internal.work.EnclosingWork;
import io.redislock.reactor.internal.work.Reprieve;
import io.redislock.reactor.internal.work.WorkKind;
import io.redislock.reactor.internal.work.WorkScope;
import io.redislock.spring.boot.internal.transaction.ReprievedTransaction;
import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.springframework.http.HttpHeaders;
import org.springframework.http.server.reactive.ServerHttpResponse;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/** The state of a request that is created lazily, at its first lock call or when its client disconnects. */
public final class LockedRequest implements EnclosingRequest, KeepingResponse {

    private static final String OVERDUE = "It has not finished within one expiry after its client left. Raise the "
            + "lock's expiry, or set stopOnCancel if it is safe to stop halfway";

    private final ServerHttpResponse response;
    private final DisconnectRule rule;
    private final boolean outlastsClient;
    private final @Nullable RequestLoop loop;
    private final Consumer<Throwable> abort;
    private final RequestWork work = new RequestWork();
    private final LeaseOwner locks = new LeaseOwner(this);
    private final DroppedBody streamedBody;
    private final Disposable.Swap singleBody = Disposables.swap();
    private final AtomicBoolean calledLock = new AtomicBoolean();
    private volatile boolean begun;
    private volatile boolean hasLateBuffers;
    private volatile boolean writingFile;
    private volatile boolean delivered;
    private volatile boolean over;
    private volatile @Nullable Long bodyEndedAtNanos;
    private volatile ContextView futileWrite = Context.empty();

    /** @param loop {@code null} if the server does not run on Netty */
    LockedRequest(DisconnectRule rule, DroppedBody streamedBody, @Nullable RequestLoop loop,
            Consumer<Throwable> abort) {
        this.response = rule.response();
        this.rule = rule;
        this.outlastsClient = rule.canWorkOutlastClient();
        this.streamedBody = streamedBody;
        this.loop = loop;
        this.abort = abort;
    }

    /** Whether the request has been given a lock, so that repeating it could repeat what it has done. */
    public static boolean hasBegun(ContextView context) {
        return EnclosingRequest.of(context) instanceof LockedRequest request && request.begun;
    }

    // ---- the server's side -----------------------------------------------------------------------------------------

    /** @param cancel runs now, later on any thread, or never if the request ends first */
    void onDisconnect(Runnable cancel) {
        if (delivered) {
            return;
        }
        response.beforeCommit(() -> Mono.deferContextual(this::preventFutileWrite));
        if (response.isCommitted()) {
            singleBody.dispose();
        }
        work.onDisconnect(rule.mayWait(), () -> {
            cancel.run();
            cleanUp(System.nanoTime()).onErrorComplete().subscribe();
        });
    }

    /**
     * A body that is written to a closed connection fails, and the application's exception handlers would report that.
     * A response without a body does not fail, and further steps may follow it. If the work has returned pooled buffers
     * after the disconnect, a streamed body is read to its end, because a cancel would leak them.
     */
    private Mono<Void> preventFutileWrite(ContextView write) {
        futileWrite = write;
        Mono<Void> drain = hasLateBuffers ? streamedBody.prepareDrain() : null;
        if (drain == null && response.getHeaders().getFirst(HttpHeaders.CONTENT_TYPE) == null) {
            singleBody.dispose();
        } else {
            LastCommitAction.add(response, work::stopWaiting);
        }
        return drain == null ? Mono.empty() : drain;
    }

    /**
     * Releases the keys that a written response has kept. Its client may close the connection meanwhile, which must not
     * cancel the filters that wait for the release.
     */
    Mono<Void> afterWrite() {
        bodyEndedAtNanos = System.nanoTime();
        delivered = outlastsClient && locks.keepsLease();
        return locks.release();
    }

    /**
     * Call this when the request has completed or failed. Subscribe to the result, which fails if a lock that the
     * response kept was lost.
     */
    Mono<Void> end(long atNanos) {
        work.onEnd();
        return cleanUp(atNanos);
    }

    private Mono<Void> cleanUp(long atNanos) {
        over = true;
        if (bodyEndedAtNanos == null) {
            bodyEndedAtNanos = atNanos;
        }
        if (calledLock.get()) {
            streamedBody.cancelIfUnread(response);
        }
        return locks.end();
    }

    /**
     * A response usually keeps the lock of a service that has returned a file, because its body may be read from that
     * file. Server-sent events may never end, so they give that lock up. The {@code Accept} header is checked too,
     * because Spring 6 labels any stream of buffers {@code text/event-stream}.
     */
    void onCommit() {
        if (calledLock.get() && DisconnectRule.isOnNetty(response)) {
            KeepAlive.resumeReadingAfter(rule.request());
        }
        writingFile = response.getHeaders().getFirst(HttpHeaders.ACCEPT_RANGES) != null;
        if (!writingFile
                && DisconnectRule.isOfServerSentEvents(response.getHeaders().getFirst(HttpHeaders.CONTENT_TYPE))
                && DisconnectRule.isOfServerSentEvents(rule.request().getHeaders().getFirst(HttpHeaders.ACCEPT))) {
            locks.giveUpTentativeLeases();
        }
    }

    // ---- the locks' side -------------------------------------------------------------------------------------------

    @Override
    public <T> Mono<T> admit(ContextView call, TimeSource time, Mono<T> acquisition) {
        if (loop != null) {
            loop.onLockCall();
        }
        if (!calledLock.getAndSet(true)) {
            if (DisconnectRule.isOnNetty(response)) {
                CutOffBody.protect(rule.request());
            }
            if (over) {
                streamedBody.cancelIfUnread(response);
            }
        }
        return work.admit(call, time, acquisition);
    }

    @Override
    public Disposable track(Work started) {
        begun = true;
        if (loop != null && (started.scope() == null || !started.scope().isNested())) {
            loop.onOutermostLockGranted();
        }
        return outlastsClient && started.kind() != WorkKind.BARE_HANDLE ? work.track(started, rule.awaits(started))
                : Disposables.disposed();
    }

    @Override
    public @Nullable Reprieve findReprieve(ContextView caller, Work started) {
        Reprieve reprieve = !outlastsClient || !rule.awaits(started) || !rule.mayWait() ? null
                : new Reprieve(started.time(), () -> isBodyCutOff() && !enclosesFutileWrite(started)
                        ? started.expiry().minus(work.timeSinceDisconnect()) : Duration.ZERO, OVERDUE);
        return ReprievedTransaction.passToTransaction(reprieve, started, caller);
    }

    /**
     * Whether a cancel comes from a streamed body whose client has left. The body cancels its source by itself, often
     * before the server cancels the request. A much later cancel is that of a filter or a job. Once a response has
     * ended, even the client of an open connection seems to have left.
     */
    private boolean isBodyCutOff() {
        Long ended = bodyEndedAtNanos;
        return response.isCommitted() && rule.mayWait() && rule.hasClientLeft()
                && (ended == null || System.nanoTime() - ended < Reprieve.CANCEL_IN_TRANSIT.toNanos())
                && streamedBody.isUnfinishedStream();
    }

    /** The lock or transaction of a filter has nothing left to finish but that write. */
    private boolean enclosesFutileWrite(Work started) {
        EnclosingWork scope = WorkScope.current(futileWrite);
        while (scope != null && scope != started.scope()) {
            scope = scope.outer();
        }
        return scope != null || futileWrite.hasKey(ReprievedTransaction.class);
    }

    @Override
    public void onSingleBody(EnclosingWork handler) {
        Work call = work.find(handler);
        if (call != null) {
            singleBody.update(track(new Work(WorkKind.SINGLE_RESULT, call.key(), call.options(), call.skipsIfBusy(),
                    call.expiry(), call.time(), null)));
        }
    }

    @Override
    public @Nullable Mono<Boolean> cancelInTransit() {
        return outlastsClient ? work.cancelInTransit() : null;
    }

    @Override
    public void onWorkEnded() {
        if (outlastsClient && isBodyCutOff()) {
            work.keepLocksAroundAwaitedWork(); // The work that has ended may be a stream of running items.
        }
        if (loop != null) {
            loop.onWorkEnded();
        }
    }

    @Override
    public boolean tryDeliver(Runnable result, Deadlines deadlines, Executor late) {
        return loop != null && !work.isAbandoned() && loop.tryDeliver(result, deadlines, late);
    }

    @Override
    public void onResult(Object result) {
        if (work.isAbandoned() && PooledBuffers.areIn(result)) {
            hasLateBuffers = true;
        }
    }

    /** Reactor Netty itself releases the {@code ByteBuf}s of its streams, unless they have been retained. */
    @Override
    public void onDropped(Object value, boolean ofStream, Runnable discardHooks) {
        if (!work.isAbandoned() || ofStream && value instanceof ByteBuf) {
            discardHooks.run();
        } else {
            PooledBuffers.release(value, discardHooks);
        }
    }

    @Override
    public LeaseOwner locks() {
        return locks;
    }

    @Override
    public void abort(Throwable loss) {
        abort.accept(loss);
    }

    @Override
    public boolean isWritingFile() {
        return writingFile;
    }
}
