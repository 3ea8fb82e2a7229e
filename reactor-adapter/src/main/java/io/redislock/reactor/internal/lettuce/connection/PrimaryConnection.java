package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.RedisException;
import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.reactor.internal.lettuce.command.ErrorHint;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import io.redislock.reactor.internal.lettuce.loop.LoopWatch;
import io.redislock.reactor.internal.lettuce.pubsub.PubSub;
import io.redislock.reactor.internal.overload.Window;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.time.Time;
import java.io.IOException;
import java.net.SocketAddress;
import java.time.Duration;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicIntegerFieldUpdater;
import java.util.function.Consumer;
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
 * <p>What the old connection has not answered is sent again on the new one, as Lettuce does after a reconnect.
 */
public final class PrimaryConnection extends Connections implements RedisConnectionStateListener {

    /** Long enough for a slow command of another client; a search that was not necessary ends with the next answer. */
    private static final Duration SILENCE = Duration.ofMillis(500);
    /** Lettuce reconnects at once where that is possible, and a slow server may still answer. */
    private static final Duration FIRST_PAUSE = Duration.ofMillis(250);
    private static final String NO_CONNECTION = "there is no connection";

    private static final AtomicIntegerFieldUpdater<PrimaryConnection> CHECKING =
            AtomicIntegerFieldUpdater.newUpdater(PrimaryConnection.class, "checking");

    private final Mono<StatefulRedisConnection<String, String>> another;
    private final Mono<StatefulRedisConnection<String, String>> beside;
    private final ConnectionSearch search;
    private final Deadlines timeouts = new Deadlines(Time.SYSTEM);
    private final Window window;
    /** To be sent when a server accepts them, unless they are withdrawn before. */
    private final Queue<StoreCommand<?>> parked = new ConcurrentLinkedQueue<>();
    /** Only where the client may drop commands. */
    private final @Nullable DroppedCommands dropped;
    private volatile Outbox outbox;
    private volatile Session session;
    /** Whether something was read since the last check. */
    private volatile boolean heard;
    private volatile int checking;
    private volatile @Nullable Tracking tracking;
    private Mono<StatefulRedisConnection<String, String>> subscriber = Mono.never();
    private String unusedKey = "";
    /** Only a replacement helps: this server answers, but accepts no writes. */
    private volatile boolean refusing;
    private volatile boolean closed;
    private volatile Acquiring acquiring = Acquiring.FIRST;
    private volatile Releasing releasing = new Releasing(this);

    /**
     * @param connection used and closed by this alone
     * @param another opens a further connection that leads to a primary, or fails; a cancelled one is closed
     */
    public PrimaryConnection(StatefulRedisConnection<String, String> connection,
            Mono<StatefulRedisConnection<String, String>> another) {
        this(connection, another, another);
    }

    /** @param beside for {@link #openBeside} */
    PrimaryConnection(StatefulRedisConnection<String, String> connection,
            Mono<StatefulRedisConnection<String, String>> another,
            Mono<StatefulRedisConnection<String, String>> beside) {
        this(another, beside, connection.getOptions());
        outbox = new Outbox(this, connection);
        session = new Session(outbox);
        connection.addListener(this);
    }

    /** Is connected when the first command is sent. */
    public PrimaryConnection(Mono<StatefulRedisConnection<String, String>> another, ClientOptions options) {
        this(another, another, options);
    }

    private PrimaryConnection(Mono<StatefulRedisConnection<String, String>> another,
            Mono<StatefulRedisConnection<String, String>> beside, ClientOptions options) {
        this.another = another;
        this.beside = beside;
        this.search = new ConnectionSearch(Mono.defer(this::tryAnother), this::mayStillAnswer, Time.SYSTEM);
        this.dropped = options.getReplayFilter() == ClientOptions.DEFAULT_REPLAY_FILTER
                ? null : new DroppedCommands(this);
        this.outbox = new Outbox(this, null);
        this.session = new Session(outbox);
        // An acquisition is two commands, and half of the client's queue is left to renewals and releases.
        this.window = new Window(Time.SYSTEM, options.getRequestQueueSize() / 4, task -> session.execute(task));
    }

    /** The connection that a command was sent on. */
    public static PrimaryConnection of(StoreCommand<?> sent) {
        return ((Outbox) sent.sender()).primary();
    }

    @Override
    public PrimaryConnection to(String key) {
        return this;
    }

    @Override
    public Mono<StatefulRedisConnection<String, String>> openBeside(PrimaryConnection server) {
        return beside;
    }

    @Override
    public @Nullable Consumer<StoreCommand<?>> redirection(String key, StoreCommand<?> refused, String error) {
        return null;
    }

    /** Sets how to open a Pub/Sub connection to the primary. To be called before {@link #watch}. */
    PrimaryConnection subscribingBy(Mono<StatefulRedisConnection<String, String>> connecting, String unusedKey) {
        this.subscriber = connecting;
        this.unusedKey = unusedKey;
        return this;
    }

    @Override
    public void watch(KeyWatcher watcher) {
        track(watcher, key -> true, new PubSub(subscriber, false, unusedKey, watcher, key -> true));
    }

    /** Lets the server report changes of keys, of which it has these. To be called once. */
    public void track(KeyWatcher watcher, Predicate<String> keys, PubSub fallback) {
        Tracking made = new Tracking(watcher, keys, fallback, () -> session.ended());
        tracking = made;
        StatefulRedisConnection<String, String> present = outbox.connection();
        if (present != null) {
            made.connected(present);
        }
    }

    /** Whether the server reports changes of the keys that are read from now on. */
    public boolean isWatched() {
        Tracking present = tracking;
        return present != null && present.isWatching();
    }

    /** What stands in for tracking; {@code null} while nothing has to. */
    public @Nullable PubSub pubSub() {
        Tracking present = tracking;
        return present == null || present.isWatching() ? null : present.fallback();
    }

    public Acquiring acquiring() {
        return acquiring;
    }

    public void acquire(Acquiring from) {
        acquiring = from;
    }

    public Releasing releasing() {
        return releasing;
    }

    public Outbox outbox() {
        return outbox;
    }

    /** The session of the reply that is being read; {@code null} when its connection has been replaced. */
    @Nullable Session sessionOf(StoreCommand<?> replied) {
        Session present = session;
        return present.includes(replied) ? present : null;
    }

    public Window window() {
        return window;
    }

    /** The timeouts of the commands that are sent here. */
    Deadlines timeouts() {
        return timeouts;
    }

    public boolean isConnected() {
        StatefulRedisConnection<String, String> present = outbox.connection();
        return present != null && present.isOpen() && !search.isOn();
    }

    /** Whether a connection is being opened, and no try has failed yet. */
    public boolean isConnecting() {
        return search.isOn() && unreachable() == null;
    }

    /** Whether a command waits for this server while its slot is being moved here. */
    public boolean isAskedFirst() {
        return parked.stream().anyMatch(command -> command.asksFirst() && !command.isDone());
    }

    /** Why no primary can be reached; {@code null} when none was searched for in vain. */
    public @Nullable StoreFailure unreachable() {
        return unreachable(Duration.ZERO);
    }

    /** The same for a caller with this timeout, for whom a shorter silence is only a pause. */
    public @Nullable StoreFailure unreachable(Duration timeout) {
        String reason = search.failure(timeout);
        return reason == null ? null : StoreFailure.withoutEffect(reason, null);
    }

    /** Why a command is not sent, as a clause. */
    String obstacle() {
        String reason = search.reason();
        return outbox.isBlocked() ? LoopWatch.BLOCKED
                : reason != null ? reason : "the connection has a backlog of commands";
    }

    // ---- what is seen of the server -------------------------------------------------------------------------------

    /** Sends a command. Until all are answered, something must be read in each {@link #SILENCE}. */
    public void send(StoreCommand<?> command) {
        if (dropped != null) {
            dropped.add(command);
        }
        outbox.add(command);
        checkSoon();
    }

    private void checkSoon() {
        if (checking == 0 && CHECKING.compareAndSet(this, 0, 1)) {
            heard = false;
            Time.SYSTEM.schedule(this::check, SILENCE);
        }
    }

    private void check() {
        boolean silent = !heard;
        checking = 0;
        if (outbox.inFlight() > 0 && !closed) {
            if (silent) {
                search("Redis does not answer");
            }
            checkSoon();
        }
    }

    /** The event loop of a connection is blocked. Another connection may get one that is free. */
    void blocked(Outbox stuck) {
        if (stuck == outbox && stuck.inFlight() > 0 && !isOver()) {
            search.begin(LoopWatch.BLOCKED, Duration.ZERO);
        }
    }

    void answered(StoreCommand<?> command) {
        if (!heard) {
            heard = true;
        }
        if (search.isOn()) {
            answeredInASearch(command);
        }
    }

    private void answeredInASearch(StoreCommand<?> command) {
        synchronized (this) {
            if (refusing || !command.isIn(outbox)) {
                return;
            }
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
        park(command, again, true, "Redis refuses writes: " + error + ErrorHint.forReply(error));
    }

    private void park(StoreCommand<?> command, StoreCommand<?> again, boolean refused, String reason) {
        synchronized (this) {
            if (command.isIn(outbox)) {
                parked.add(again);
                refusing |= refused;
                search(reason);
                return;
            }
        }
        send(again); // the connection was replaced since
    }

    @Override
    public void onRedisDisconnected(RedisChannelHandler<?, ?> connection) {
        if (connection == outbox.connection()) { // else it was replaced
            tell(Tracking::disconnected);
            search(NO_CONNECTION);
            nextSession().end();
        }
    }

    @Override
    public void onRedisConnected(RedisChannelHandler<?, ?> connection, SocketAddress address) {
        if (connection == outbox.connection()) {
            serves();
        }
    }

    /** Returns the previous one, to be ended outside the monitor. */
    private synchronized Session nextSession() {
        Session previous = session;
        session = new Session(outbox);
        return previous;
    }

    private void tell(Consumer<Tracking> event) {
        Tracking told = tracking;
        if (told != null) {
            event.accept(told);
        }
    }

    // ---- the search for another connection ------------------------------------------------------------------------

    private void search(String reason) {
        if (!isOver()) {
            search.begin(reason, outbox.connection() == null ? Duration.ZERO : FIRST_PAUSE);
        }
    }

    private boolean mayStillAnswer() {
        StatefulRedisConnection<String, String> present = outbox.connection();
        return present != null && present.isOpen() && !refusing;
    }

    private Mono<?> tryAnother() {
        if (isOver()) {
            search.end();
            return Mono.empty();
        }
        return another.doOnNext(this::replace);
    }

    /**
     * Whether no further connection is of use: this was closed, or the client was shut down before. A client that was
     * shut down either fails to connect, with errors in the log, or opens a connection that it does not close.
     */
    private boolean isOver() {
        return closed || outbox.connection() instanceof RedisChannelHandler<?, ?> handler && handler.isClosed();
    }

    private synchronized void found() {
        refusing = false;
        search.succeeded();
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
        Outbox old;
        Session previous;
        synchronized (this) {
            old = outbox;
            if (isOver() || !search.succeeded() && old.connection() != null && old.connection() != unwanted) {
                made.closeAsync();
                return false;
            }
            made.addListener(this);
            outbox = new Outbox(this, made);
            previous = nextSession();
        }
        serves();
        drop(old);
        previous.end();
        return true;
    }

    /** What the connection has not answered is sent again. */
    private void drop(Outbox old) {
        StatefulRedisConnection<String, String> connection = old.connection();
        if (connection != null) {
            connection.removeListener(this);
            AbruptClose.close(connection);
        }
        old.giveUp();
    }

    /** Another server has the keys of this one. What is unanswered goes there, and a later command connects again. */
    public void disconnect() {
        Outbox old;
        Session previous;
        synchronized (this) {
            found();
            old = outbox;
            outbox = new Outbox(this, null);
            previous = nextSession();
        }
        drop(old);
        previous.end();
        sendParked();
    }

    /** As {@link #disconnect}, when this has stood in for a server that can now be reached. */
    public void relieved() {
        found();
        disconnect();
    }

    /** What has failed so far says nothing about the next try, so calls wait for that instead of failing at once. */
    public void forgetFailure() {
        search.forgetFailure();
    }

    /** Why a command fails while there is no connection. All but an {@link IOException} is final. */
    Throwable notConnected() {
        return closed ? new RedisException("The connection was closed") : new IOException(NO_CONNECTION);
    }

    /** There is a connection that may lead to a primary, a new one or the old one again. */
    private void serves() {
        found();
        acquiring = Acquiring.FIRST;
        releasing = new Releasing(this);
        tell(to -> to.connected(Objects.requireNonNull(outbox.connection())));
        if (dropped != null) {
            dropped.connected();
        }
        sendParked();
    }

    private void sendParked() {
        for (int left = parked.size(); left > 0; left--) { // one that fails may be parked again
            StoreCommand<?> next = parked.poll();
            if (next != null) {
                send(next);
            }
        }
    }

    @Override
    public Mono<Void> close() {
        return Mono.defer(() -> {
            StatefulRedisConnection<String, String> last;
            synchronized (this) {
                closed = true;
                search.end();
                last = outbox.connection();
            }
            session.end();
            Tracking told = tracking;
            // The shutdown of the client may have come first, and Lettuce warns of a second close.
            boolean gone = last instanceof RedisChannelHandler<?, ?> handler && handler.isClosed();
            return Mono.when(told == null ? Mono.empty() : told.fallback().close(),
                    last == null || gone ? Mono.empty() : Mono.fromFuture(last.closeAsync(), true));
        }).doOnTerminate(() -> {
            sendParked(); // they fail
            timeouts.close();
        });
    }
}
