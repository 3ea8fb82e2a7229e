package io.redislock.reactor.support;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisException;
import io.lettuce.core.RedisURI;
import io.lettuce.core.ScanArgs;
import io.lettuce.core.ScanIterator;
import io.lettuce.core.SetArgs;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.api.reactive.RedisReactiveCommands;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.cluster.RedisClusterClient;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.FencedWrites;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisServer;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import reactor.util.retry.Retry;

/**
 * Locks on a real server, and a raw connection beside them, for a test class. What a test opens more than that is
 * closed after it, and a server that it paused or killed goes on.
 */
public final class LocksFixture implements BeforeAllCallback, AfterEachCallback, AfterAllCallback {

    /** For what is to succeed: neither lease nor answer is too late when a busy machine stands still for seconds. */
    public static final LockOptions PATIENT = LockOptions.defaults().expiry(Duration.ofMinutes(10))
            .commandTimeout(Duration.ofMinutes(1));
    /** For a server that does not answer. What it answers before that has this time too. */
    public static final LockOptions IMPATIENT = PATIENT.commandTimeout(Duration.ofSeconds(1));

    /** For what is to succeed with {@link #IMPATIENT}. */
    public static final Retry IF_UNAVAILABLE = Retry.indefinitely().filter(LockUnavailableException.class::isInstance);

    /** On a test class, makes its fixture's server a Cluster of one node. Locks and writes get a client for that. */
    @Retention(RetentionPolicy.RUNTIME)
    public @interface OnACluster {
    }

    private final Supplier<RedisServer> starting;
    private final boolean serverOfItsOwn;
    private final AtomicInteger keys = new AtomicInteger();
    private final List<FaultProxy> proxies = new ArrayList<>();
    private final Deque<Runnable> afterEach = new ArrayDeque<>();
    private final Deque<Runnable> afterAll = new ArrayDeque<>();
    private boolean newLocksForEachTest;
    private String prefix;
    private RedisServer server;
    private RedisClient client;
    private @Nullable RedisClusterClient clusterClient;
    private ReactiveRedisLocks locks;
    private StatefulRedisConnection<String, String> connection;

    private LocksFixture(Supplier<RedisServer> starting, boolean serverOfItsOwn) {
        this.starting = starting;
        this.serverOfItsOwn = serverOfItsOwn;
    }

    /** For tests that only use keys of their own. */
    public static LocksFixture onTheSharedServer() {
        return new LocksFixture(RedisServer::shared, false);
    }

    /** For tests that change or count what a server has but once, or pause it. */
    public static LocksFixture onAServerOfItsOwn(String... config) {
        return new LocksFixture(() -> RedisServer.start(config), true);
    }

    /**
     * For tests that flush the server or cut its connections. Locks then replay their recent releases for some seconds,
     * and the next test would count those commands.
     */
    public LocksFixture withNewLocksForEachTest() {
        newLocksForEachTest = true;
        return this;
    }

    @Override
    public void beforeAll(ExtensionContext context) {
        prefix = context.getRequiredTestClass().getSimpleName() + ":";
        boolean onACluster = context.getRequiredTestClass().isAnnotationPresent(OnACluster.class);
        server = onACluster ? RedisCluster.start(1, 0).nodes().get(0) : starting.get();
        afterAll.push(server::close);
        client = RedisClient.create(server.uri());
        afterAll.push(client::shutdown);
        clusterClient = onACluster ? RedisClusterClient.create(server.uri()) : null;
        if (clusterClient != null) {
            afterAll.push(clusterClient::shutdown);
        }
        connection = client.connect();
        locks = builder().defaults(PATIENT).build();
        afterAll.push(() -> locks.close().block(Await.PATIENCE));
        settle(locks, prefix);
    }

    @Override
    public void afterEach(ExtensionContext context) {
        if (serverOfItsOwn) {
            server.resume();
            if (!server.isRunning()) {
                server.restart();
            }
            awaitConnections();
        }
        proxies.forEach(FaultProxy::reset);
        proxies.clear();
        runAll(afterEach);
        if (newLocksForEachTest) {
            locks.close().block(Await.PATIENCE);
            locks = builder().defaults(PATIENT).build();
            settle(locks, prefix);
        }
    }

    @Override
    public void afterAll(ExtensionContext context) {
        runAll(afterAll);
    }

    public RedisServer server() {
        return server;
    }

    /** Starts the server again and waits for the fixture's connections: until then what they send fails at once. */
    public void restartServer() {
        server.restart();
        awaitConnections();
    }

    private void awaitConnections() {
        Await.until("the raw connection is back", this::answers);
        awaitAnswer(locks, prefix);
    }

    private boolean answers() {
        try {
            return redis().ping().equals("PONG");
        } catch (RedisException disconnected) {
            return false;
        }
    }

    /** A proxy before the server, reset and closed after the test: what connects through it is closed in between. */
    public FaultProxy proxy() {
        FaultProxy made = FaultProxy.to(server);
        proxies.add(made);
        afterEach.push(made::close);
        return made;
    }

    public RedisClient client() {
        return client;
    }

    public ReactiveRedisLocks locks() {
        return locks;
    }

    /** The raw connection: what another client does and sees. It blocks, so it is not for use inside work. */
    public RedisCommands<String, String> redis() {
        return connection.sync();
    }

    /** The same connection for use inside the work of a lock. */
    @SuppressWarnings("deprecation") // reactive(): its successor came only with Lettuce 7.8
    public RedisReactiveCommands<String, String> reactiveRedis() {
        return connection.reactive();
    }

    /** A key that no other test uses. */
    public String freshKey() {
        return prefix + keys.incrementAndGet();
    }

    /** Takes or overwrites a key as another client would. */
    public void put(String key, String value, Duration life) {
        redis().set(key, value, SetArgs.Builder.px(life.toMillis()));
    }

    /** By SCAN, because the method for KEYS has another signature in the oldest Lettuce. */
    public List<String> keys(String pattern) {
        return ScanIterator.scan(redis(), ScanArgs.Builder.matches(pattern).limit(1000)).stream().distinct().toList();
    }

    public boolean exists(String key) {
        return redis().exists(key) == 1;
    }

    private ReactiveRedisLocks.Builder builder() {
        return withoutDrain(clusterClient == null
                ? ReactiveRedisLocks.builder(client) : ReactiveRedisLocks.builder(clusterClient));
    }

    /** Tests leave endless work behind. */
    private static ReactiveRedisLocks.Builder withoutDrain(ReactiveRedisLocks.Builder builder) {
        return builder.drainTimeout(Duration.ZERO);
    }

    /** Writes on the same client. */
    public FencedWrites writes() {
        return clusterClient == null ? FencedWrites.create(client) : FencedWrites.create(clusterClient);
    }

    /** Further locks on the same client, {@link #PATIENT} unless configured otherwise; closed after the test. */
    public ReactiveRedisLocks locks(UnaryOperator<ReactiveRedisLocks.Builder> configuration) {
        return locks(builder(), configuration);
    }

    /**
     * Further locks on this client, closed after the test. Their first command was answered, so keys are watched:
     * otherwise a busy attempt could be followed by an additional one.
     */
    public ReactiveRedisLocks locks(RedisClient onClient, UnaryOperator<ReactiveRedisLocks.Builder> configuration) {
        return locks(withoutDrain(ReactiveRedisLocks.builder(onClient)), configuration);
    }

    private ReactiveRedisLocks locks(ReactiveRedisLocks.Builder builder,
            UnaryOperator<ReactiveRedisLocks.Builder> configuration) {
        ReactiveRedisLocks made = configuration.apply(builder.defaults(PATIENT)).build();
        afterEach.push(() -> made.close().block(Await.PATIENCE));
        made.query(prefix).onErrorComplete().block(Await.PATIENCE);
        return made;
    }

    /** Locks on an event loop that has seen no key yet, so that the signals of a single key stay on it. */
    public ReactiveRedisLocks locksOnAFreshLoop() {
        ReactiveRedisLocks made = withoutDrain(ReactiveRedisLocks.builder(client(server.uri(), ClientOptions.create())))
                .defaults(PATIENT).build();
        afterEach.push(() -> made.close().block(Await.PATIENCE));
        return made;
    }

    /** A further client, shut down after the test. */
    public RedisClient client(String uri, ClientOptions options) {
        return client(RedisURI.create(uri), options);
    }

    /**
     * A further client, shut down after the test.
     *
     * @param uri {@code null} for a client without an address
     */
    public RedisClient client(@Nullable RedisURI uri, ClientOptions options) {
        RedisClient made = uri == null ? RedisClient.create() : RedisClient.create(uri);
        afterEach.push(made::shutdown);
        made.setOptions(options);
        return made;
    }

    /** Acquires with so short a lease that the reply may come too late on a busy machine: then once more. */
    public RedisLock acquireBriefly(String key, Duration expiry) {
        return acquire(locks, key, PATIENT.expiry(expiry));
    }

    /** Acquires with options that leave a busy machine too little time now and then: then once more. */
    public static RedisLock acquire(ReactiveRedisLocks locks, String key, LockOptions options) {
        return Objects.requireNonNull(locks.acquire(key, options)
                .repeatWhenEmpty(attempts -> attempts)
                .retryWhen(IF_UNAVAILABLE)
                .block(Await.PATIENCE));
    }

    /** How many connections the server has beside the fixture's own. */
    public long otherConnections() {
        return redis().clientList().lines().filter(line -> !line.isBlank()).count() - 2;
    }

    /** Lets the server know every script, so that each call is one command from now on. */
    public void loadScripts() {
        String key = freshKey();
        Duration life = Await.PATIENCE;
        locks.withLock(key, lock -> lock.extend(life))
                .then(locks.take(key, "loads", life))
                .then(locks.extend(key, "loads", life))
                .then(locks.release(key, "loads"))
                .block(Await.PATIENCE);
    }

    /** Starts to count commands anew. Meant for a server of its own. */
    public void resetStats() {
        redis().configResetstat();
    }

    /** How many scripts were called since: all that the library does, but for queries and {@link #attempts}. */
    public long scriptCalls() {
        return calls("eval") + calls("evalsha");
    }

    /** How many acquisitions were tried since. Each reads the remaining time of its key once, and so do extensions. */
    public long attempts() {
        return calls("pttl");
    }

    /** How often this command ran since, inside scripts too. */
    public long calls(String command) {
        String line = "cmdstat_" + command + ":calls=";
        return Arrays.stream(redis().info("commandstats").split("\r?\n"))
                .filter(stat -> stat.startsWith(line))
                .mapToLong(stat -> Long.parseLong(stat.substring(line.length(), stat.indexOf(','))))
                .sum();
    }

    /**
     * Returns when what these locks have sent so far has run, and what the replies to it made them send has run too:
     * their one connection keeps the order. After an outage, waits for the connection first.
     */
    public static void settle(ReactiveRedisLocks locks, String unusedKey) {
        awaitAnswer(locks, unusedKey);
        awaitAnswer(locks, unusedKey);
    }

    /** Waits until these locks are connected again. */
    public static void awaitAnswer(ReactiveRedisLocks locks, String unusedKey) {
        Await.until("the locks are connected", () -> locks.query(unusedKey).thenReturn(true)
                .onErrorReturn(LockUnavailableException.class, false).block(Await.PATIENCE));
    }

    private static void runAll(Deque<Runnable> steps) {
        while (!steps.isEmpty()) {
            steps.pop().run();
        }
    }
}
