package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.RedisException;
import io.lettuce.core.api.StatefulRedisConnection;
import io.netty.channel.Channel;
import io.redislock.reactor.internal.lettuce.command.ErrorHint;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import io.redislock.reactor.internal.lettuce.loop.EventLoopWatchdog;
import io.redislock.reactor.internal.lettuce.pubsub.PubSubFallbackWaiterNotifier;
import io.redislock.reactor.internal.lettuce.socket.ConnectFailures;
import io.redislock.reactor.internal.lettuce.socket.HiddenField;
import io.redislock.reactor.internal.lettuce.socket.Sockets;
import io.redislock.reactor.internal.overload.InFlightLimiter;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.time.PerSubjectThrottle;
import io.redislock.reactor.internal.time.TimeSource;
import java.io.IOException;
import java.net.SocketAddress;
import java.time.Duration;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

/**
 * The connection to the server that accepts writes. Lettuce reconnects it when it breaks, at growing intervals. That is
 * not enough when a server falls silent without a sign, is demoted or has another address now, or when the event loop
 * is blocked. So further connections are tried, and the first that leads to a primary replaces this one:
 *
 * <pre>
 *              no answer in time, disconnected, writes refused              a try has failed
 *   SERVING ---------------------------------------------------> SEARCHING ------------------> UNREACHABLE
 *      ^                                                            |                               |
 *      +---- answers after all, reconnected, or replaced -----------+-------------------------------+
 * </pre>
 *
 * <p>{@link StuckConnectionReconnector} decides when to try. What the old connection has not answered is sent again on
 * the new one, as Lettuce does after a reconnect. There is one {@link Outbox} for each of Lettuce's connections, and
 * one {@link SocketSession} for each of their sockets. The session is exchanged while this object is locked, and ended
 * after that, because ending it runs the callbacks of commands.
 *
 * <p>With a {@link CheckedReconnect}, a connection is dropped when it breaks, so that Lettuce never reconnects it.
 *
 * <p>If the next socket may lead to another server process, {@link NewServerDetector} begins a {@link HoldBack}.
 */
public final class PrimaryConnection implements RedisConnectionStateListener {

    private static final String NO_CONNECTION = "there is no connection";
    private static final String OUT_OF_STEP = "the replies do not match the commands";
    private static final String SHUT_DOWN = "the Redis client was shut down. Call close() before shutting it down";

    private static final AsyncLogger LOG = AsyncLogger.of(PrimaryConnection.class);

    private final StuckConnectionReconnector monitor;
    private final @Nullable CheckedReconnect reconnect;
    private final Deadlines timeouts = new Deadlines(TimeSource.SYSTEM);
    private final InFlightLimiter window;
    private final HoldBack holdBack = new HoldBack();
    private final AttemptsInOutage attemptsInOutage = new AttemptsInOutage();
    private final NewServerDetector detector = new NewServerDetector(holdBack);
    private final PerSubjectThrottle outOfStepWarnings =
            new PerSubjectThrottle(TimeSource.SYSTEM, Duration.ofMinutes(1), 1);
    /** To be sent when a server accepts them, unless they are withdrawn before. */
    private final Queue<StoreCommand<?>> parked = new ConcurrentLinkedQueue<>();
    /** Only where the client may drop commands. */
    private final @Nullable DroppedCommands dropped;
    /** Where the last socket led, until the log has said that this server was left. */
    private final AtomicReference<@Nullable SocketAddress> lastAddress = new AtomicReference<>();
    private volatile SocketSession session = new SocketSession(new Outbox(this, null));
    private volatile @Nullable Tracking tracking;
    /** Only a replacement helps: this server answers, but accepts no writes. */
    private volatile boolean refusing;
    /** The next connection then waits a moment, or a cause that recurs would reconnect in a tight loop. */
    private volatile boolean outOfStepAgain;
    private volatile boolean closed;
    /** Stops the polls of the Sentinels, at the close. */
    volatile Mono<Void> endOfWatch = Mono.empty();

    /**
     * Connects when the first command is sent, unless {@link #replace} is called before.
     *
     * @param another opens a further connection that leads to a primary, or fails; a cancelled one is closed
     */
    public PrimaryConnection(Mono<StatefulRedisConnection<String, String>> another, ClientOptions options) {
        this(another, null, options);
    }

    PrimaryConnection(Mono<StatefulRedisConnection<String, String>> another, @Nullable CheckedReconnect reconnect,
            ClientOptions options) {
        this.reconnect = reconnect;
        this.monitor = new StuckConnectionReconnector(Mono.defer(() -> tryAnother(another)), this::awaitsReplies,
                () -> isOpen() && !refusing, TimeSource.SYSTEM);
        this.dropped = options.getReplayFilter() == ClientOptions.DEFAULT_REPLAY_FILTER
                ? null : new DroppedCommands(this);
        // An acquisition is two commands, and half of the client's queue is left to renewals and releases.
        this.window = new InFlightLimiter(TimeSource.SYSTEM, options.getRequestQueueSize() / 4,
                task -> session.executeOnEventLoop(task));
    }

    /** The connection that a command was sent on. */
    static PrimaryConnection of(StoreCommand<?> sent) {
        return Outbox.of(sent).primary();
    }

    /** Lets the server report changes of keys, of which it has these. To be called once. */
    public void track(KeyWatcher watcher, Predicate<String> keys, PubSubFallbackWaiterNotifier fallback) {
        tracking = new Tracking(watcher, keys, fallback, () -> session.whenEnded());
        switchTrackingOn();
    }

    private void switchTrackingOn() {
        Tracking present = tracking;
        Outbox outbox = outbox();
        StatefulRedisConnection<String, String> connection = outbox.connection();
        if (present != null && connection != null) {
            present.connected(connection, outbox::markOutOfStep);
        }
    }

    /** Whether the server reports changes of the keys that are read from now on. */
    public boolean isWatched() {
        Tracking present = tracking;
        return present != null && present.isWatching();
    }

    /** What stands in for tracking; {@code null} while nothing has to. */
    public @Nullable PubSubFallbackWaiterNotifier pubSub() {
        Tracking present = tracking;
        return present == null || present.isWatching() ? null : present.fallback();
    }

    public SocketSession session() {
        return session;
    }

    public Outbox outbox() {
        return session.outbox();
    }

    /** Lettuce's connection; {@code null} while there is none. */
    public @Nullable StatefulRedisConnection<String, String> connection() {
        return outbox().connection();
    }

    /** The session of the reply that is being read; {@code null} when its connection has been replaced. */
    @Nullable SocketSession sessionOf(StoreCommand<?> replied) {
        SocketSession present = session;
        return replied.isIn(present.outbox()) ? present : null;
    }

    public InFlightLimiter window() {
        return window;
    }

    /** The timeouts of the commands that are sent here. */
    Deadlines timeouts() {
        return timeouts;
    }

    public boolean isConnected() {
        return isOpen() && !monitor.isReconnecting();
    }

    private boolean isOpen() {
        StatefulRedisConnection<String, String> present = connection();
        return present != null && present.isOpen();
    }

    /** Whether a connection is being opened, and no try has failed yet. */
    public boolean isConnecting() {
        return monitor.isReconnecting() && unreachable(Duration.ZERO) == null;
    }

    /** Whether a command waits for this server while its slot is being moved here. */
    public boolean isAskedFirst() {
        return parked.stream().anyMatch(command -> command.asksFirst() && !command.isDone());
    }

    /** Why no primary can be reached, or {@code null}. To a caller with this timeout, a shorter silence is a pause. */
    public @Nullable StoreFailure unreachable(Duration timeout) {
        String reason = monitor.reasonToFailFast(timeout);
        return reason == null ? null : StoreFailure.withoutEffect(reason, null).loggedIf(true);
    }

    /**
     * Whether the search for a connection began so recently that a caller with this timeout may see it succeed. A
     * server that rejects writes does not count: it could grant a lock during the search, which refuses extensions.
     */
    public boolean isOutageYoung(Duration timeout) {
        return !refusing && monitor.isOutageYoung(timeout);
    }

    boolean isObstacleLogged() {
        return outbox().isEventLoopBlocked() || monitor.isReasonLogged();
    }

    /** Why a command is not sent, as a clause. */
    String obstacle() {
        if (isClientShutDown()) {
            return SHUT_DOWN;
        }
        String reason = monitor.reconnectReason();
        return outbox().isEventLoopBlocked() ? EventLoopWatchdog.BLOCKED_MESSAGE : reason != null ? reason
                : "the connection has a backlog of commands";
    }

    /** Why Lettuce has failed a command. After a shutdown, its own message names only the part that it met first. */
    public String explain(Throwable failure) {
        return isClientShutDown() ? SHUT_DOWN
                : failure instanceof Error ? failure.toString() : ConnectFailures.messageOf(failure);
    }

    /** Nothing but the shutdown of its client closes the present connection while this is open. */
    private boolean isClientShutDown() {
        StatefulRedisConnection<String, String> present = connection();
        return !closed && (isOver() || present != null && present.getResources().eventExecutorGroup().isShuttingDown());
    }

    // ---- what is seen of the server -------------------------------------------------------------------------------

    public void send(StoreCommand<?> command) {
        if (holdsBack(command)) {
            if (!command.asksFirst()) {
                command.completeExceptionally(HoldBack.REJECTION);
                return;
            }
            if (holdBack.tryDelay(() -> send(command))) {
                return;
            }
        }
        if (dropped != null) {
            dropped.add(command);
        }
        outbox().add(command);
        monitor.ensureSilenceCheckScheduled();
    }

    boolean holdsBack(StoreCommand<?> command) {
        return holdBack.isActive() && command.purpose().mayGiveKeyToNewHolder();
    }

    /** Without a connection, commands fail at once and begin the search themselves. */
    private boolean awaitsReplies() {
        Outbox present = outbox();
        return present.inFlight() > 0 && present.connection() != null && !isOver();
    }

    void blocked(Outbox stuck) {
        if (stuck == outbox()) {
            monitor.reconnectIfAwaitingReplies();
        }
    }

    /** A reply other than a refusal ends the search, unless the server has refused writes or was replaced. */
    void answered(StoreCommand<?> command) {
        monitor.onReplyRead();
        if (!monitor.isReconnecting()) {
            return;
        }
        synchronized (this) {
            if (refusing || !command.isIn(outbox())) {
                return;
            }
            detector.onOldSocketRecovered();
            found();
        }
        sendParked();
    }

    /** Lettuce has failed a command because its connection broke. Another copy is sent on the next. */
    void broken(StoreCommand<?> command, StoreCommand<?> again) {
        park(command, again, false, NO_CONNECTION);
    }

    /** The server accepts no writes. Another copy is sent when one does, unless it is withdrawn before. */
    void refused(StoreCommand<?> command, StoreCommand<?> again, String error) {
        if (command.isIn(outbox())) {
            detector.onCommandRejected(error);
        }
        park(command, again, true, "Redis refuses writes: " + ErrorHint.appendTo(error));
    }

    private void park(StoreCommand<?> command, StoreCommand<?> again, boolean refused, String reason) {
        synchronized (this) {
            if (command.isIn(outbox())) {
                parked.add(again);
                refusing |= refused;
                search(reason);
                return;
            }
        }
        send(again); // the connection was replaced since
    }

    @Override
    public void onRedisDisconnected(RedisChannelHandler<?, ?> handler) {
        StatefulRedisConnection<String, String> present = connection();
        if (present != null && handler == present) { // else it was replaced
            onSocketBroken(present);
        }
    }

    private void onSocketBroken(StatefulRedisConnection<String, String> connection) {
        Optional.ofNullable(tracking).ifPresent(Tracking::disconnected);
        CheckedReconnect instead = isOver() ? null : reconnect;
        SocketSession broken;
        SocketSession next;
        synchronized (this) {
            if (connection != connection()) {
                return;
            }
            search(NO_CONNECTION);
            broken = session;
            next = new SocketSession(instead == null ? broken.outbox() : new Outbox(this, null));
            session = next;
        }
        if (instead == null) {
            broken.signalEnded();
        } else {
            drop(broken);
            instead.start(connection, this::replace, next.whenEnded());
        }
    }

    @Override
    public void onRedisConnected(RedisChannelHandler<?, ?> handler, SocketAddress address) {
        if (handler == connection()) {
            detector.onConnected(address);
            serves();
        }
    }

    // ---- the search for another connection ------------------------------------------------------------------------

    private void search(String reason) {
        if (!isOver()) {
            monitor.startReconnecting(reason, connection() == null && !outOfStepAgain ? Duration.ZERO
                    : StuckConnectionReconnector.FIRST_ATTEMPT_DELAY);
        }
    }

    private Mono<?> tryAnother(Mono<StatefulRedisConnection<String, String>> another) {
        if (isOver()) {
            monitor.stopReconnecting();
            sendParked(); // they fail
            return Mono.empty();
        }
        return another.doOnNext(this::replace).doOnError(failure -> detector.onConnectFailure(failure, isOpen()));
    }

    /**
     * Whether no further connection is of use: this was closed, or the client was shut down before. A client that was
     * shut down either fails to connect, with errors in the log, or opens a connection that it does not close.
     */
    private boolean isOver() {
        return closed || Sockets.isConnectionClosed(connection())
                || reconnect != null && reconnect.clientShutDown().getAsBoolean();
    }

    private synchronized void found() {
        refusing = false;
        monitor.markReachable();
    }

    /** Uses this connection if another than the present one is needed, else closes it. */
    public void replace(StatefulRedisConnection<String, String> made) {
        replace(null, made);
    }

    /**
     * The same, and returns whether it is used.
     *
     * @param unwanted is replaced even while it works
     */
    public boolean replace(@Nullable StatefulRedisConnection<String, String> unwanted,
            StatefulRedisConnection<String, String> made) {
        SocketSession old;
        synchronized (this) {
            old = session;
            if (isOver() || !monitor.markReachable() && connection() != null
                    && connection() != unwanted) {
                made.closeAsync();
                return false;
            }
            detector.onConnected(remoteAddressOf(made));
            made.addListener(this);
            session = new SocketSession(new Outbox(this, made));
        }
        serves();
        drop(old);
        if (reconnect != null && !made.isOpen()) {
            onSocketBroken(made); // it may have broken before it had the listener
        }
        return true;
    }

    /** What the connection has not answered is sent again. */
    private void drop(SocketSession old) {
        StatefulRedisConnection<String, String> connection = old.outbox().connection();
        if (connection != null) {
            connection.removeListener(this);
            Sockets.closeAbruptly(connection);
        }
        old.outbox().giveUp();
        old.signalEnded();
    }

    /** Another server has the keys of this one. What is unanswered goes there, and a later command connects again. */
    public void disconnect() {
        SocketSession old;
        synchronized (this) {
            found();
            old = session;
            session = new SocketSession(new Outbox(this, null));
        }
        drop(old);
        sendParked();
    }

    /** Where the present socket leads; {@code null} if there is none. */
    @Nullable SocketAddress remoteAddress() {
        return remoteAddressOf(connection());
    }

    private static @Nullable SocketAddress remoteAddressOf(@Nullable StatefulRedisConnection<String, String> open) {
        Channel channel = open == null ? null : HiddenField.channelOf(open);
        return channel == null ? null : channel.remoteAddress();
    }

    /** Sentinel has replaced this server. */
    void leaveDeposed() {
        lastAddress.set(null);
        LOG.info("Leaving the primary at {}: Sentinel has replaced it", remoteAddress());
        detector.onPrimaryReplaced();
        Optional.ofNullable(tracking).ifPresent(Tracking::disconnected);
        disconnect();
        search("Sentinel has replaced the primary");
        Optional.ofNullable(tracking).ifPresent(Tracking::primaryReplaced);
    }

    /**
     * A command may not get its own reply. Replies are matched to commands only by their order, so once the client
     * or a proxy has miscounted, each later command reads another's reply, and can mistake a busy key for a free one.
     * No further reply of that connection is believed, and what it has not answered is sent again on a new one.
     */
    void leaveOutOfStep(Outbox shifted, Throwable sign) {
        if (shifted != outbox()) {
            return;
        }
        outOfStepAgain = !outOfStepWarnings.tryAcquire(OUT_OF_STEP);
        if (!outOfStepAgain) {
            LOG.warn("Replacing the connection to " + remoteAddress() + ": " + OUT_OF_STEP + " (" + sign + ")", sign);
        }
        Optional.ofNullable(tracking).ifPresent(Tracking::disconnected);
        disconnect();
        search(OUT_OF_STEP);
        outOfStepAgain = false;
    }

    public AttemptsInOutage attemptsInOutage() {
        return attemptsInOutage;
    }

    public HoldBack holdBack() {
        return holdBack;
    }

    NewServerDetector detector() {
        return detector;
    }

    /** Whether it has been connected, but does not serve now. */
    public boolean hasFailed() {
        return detector.hasEverConnected() && !isConnected();
    }

    /** What has failed so far says nothing about the next try, so calls wait for that instead of failing at once. */
    public void forgetFailure() {
        monitor.clearLastFailure();
    }

    /** Why a command fails while there is no connection. All but an {@link IOException} is final. */
    Throwable notConnected() {
        return isOver() ? new RedisException("The connection was closed") : new IOException(NO_CONNECTION);
    }

    /** There is a connection that may lead to a primary, a new one or the old one again. */
    private void serves() {
        found();
        outbox().prepareChannel();
        logChangeOfAddress();
        switchTrackingOn();
        if (dropped != null) {
            dropped.connected();
        }
        sendParked();
    }

    private void logChangeOfAddress() {
        SocketAddress present = remoteAddress();
        SocketAddress last = present == null ? null : lastAddress.getAndSet(present);
        if (last != null && !last.equals(present)) {
            LOG.info("Leaving the primary at {}: the new connection leads to {}", last, present);
        }
    }

    private void sendParked() {
        for (int left = parked.size(); left > 0; left--) { // one that fails may be parked again
            StoreCommand<?> next = parked.poll();
            if (next != null) {
                send(next);
            }
        }
    }

    /** Completes when the connection is closed. Commands in flight and later ones fail. */
    public Mono<Void> close() {
        return Mono.defer(() -> {
            StatefulRedisConnection<String, String> last;
            boolean owesReplies; // an unanswered acquisition must not arrive after the process has ended
            synchronized (this) {
                closed = true;
                owesReplies = monitor.stopReconnecting() || outbox().inFlight() > 0;
                last = connection();
            }
            session.signalEnded();
            Tracking told = tracking;
            return Mono.when(endOfWatch, told == null ? Mono.empty() : told.fallback().close(),
                    last == null ? Mono.empty() : owesReplies ? Sockets.closeAbruptly(last)
                            : Sockets.closeConnection(last));
        }).doOnTerminate(() -> {
            sendParked(); // they fail
            holdBack.close();
            timeouts.close();
        });
    }
}
