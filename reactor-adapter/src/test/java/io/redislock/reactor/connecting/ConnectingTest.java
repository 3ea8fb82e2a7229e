package io.redislock.reactor.connecting;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisException;
import io.lettuce.core.RedisURI;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.Taker;
import io.redislock.testsupport.Await;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

/** Opening the connection, both ways: blocking at start-up, and as a signal. */
class ConnectingTest {

    private static final Duration EXPIRY = Duration.ofSeconds(60);
    private static final int ROUNDS = 100;

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn();

    private final String key = FIXTURE.freshKey();

    @BeforeEach
    void connectionsOfTheTestBeforeAreGone() {
        Await.until("they are closed", () -> FIXTURE.otherConnections() == 0);
    }

    private interface Way extends Function<RedisURI, Mono<ReactiveRedisLocks>> {
    }

    /** Each opens one connection with a client of its own, when subscribed to. */
    static Stream<Named<Way>> ways() {
        return Stream.of(
                Named.of("create", uri -> Mono.fromCallable(() -> ReactiveRedisLocks.create(clientOf(uri)))),
                Named.of("build at a URI", uri -> Mono.fromCallable(() ->
                        ReactiveRedisLocks.builder(clientOf(null)).uri(uri).build())),
                Named.of("connect at a URI", uri -> ReactiveRedisLocks.connect(clientOf(null), uri)),
                Named.of("connect at the client's own", uri -> ReactiveRedisLocks.builder(clientOf(uri)).connect()));
    }

    static Stream<Named<Way>> waysThatBlock() {
        return ways().filter(way -> !way.getName().startsWith("connect"));
    }

    /** The two that can be cancelled. */
    static Stream<Named<Way>> waysWithoutBlocking() {
        return ways().filter(way -> way.getName().startsWith("connect"));
    }

    @ParameterizedTest
    @MethodSource("ways")
    void connectedLocksWorkAndHoldOneConnectionUntilTheyAreClosed(Way way) {
        ReactiveRedisLocks locks = way.apply(uri()).block(Await.PATIENCE);

        assertThat(locks.take(key, "ours", EXPIRY).block(Await.PATIENCE)).isTrue();
        assertThat(FIXTURE.otherConnections()).isEqualTo(1);
        locks.close().block(Await.PATIENCE);
        Await.until("the connection is closed", () -> FIXTURE.otherConnections() == 0);
    }

    /** Else a lazy bean would hold up an event loop at its first request, for as long as Redis is away. */
    @ParameterizedTest
    @MethodSource("waysThatBlock")
    void threadThatMustNotBlockIsRefused(Way way) {
        assertThatThrownBy(() -> way.apply(uri()).subscribeOn(Schedulers.parallel()).block(Await.PATIENCE))
                .isInstanceOf(IllegalStateException.class).hasMessageContaining("blocking");
        FIXTURE.server().pause(); // else the answer could be there already, and would come on this thread
        CompletableFuture<ReactiveRedisLocks> onAnEventLoop =
                FIXTURE.reactiveRedis().ping().flatMap(pong -> way.apply(uri())).toFuture();
        FIXTURE.server().resume();
        assertThatThrownBy(() -> Mono.fromFuture(onAnEventLoop).block(Await.PATIENCE))
                .isInstanceOf(IllegalStateException.class).hasMessageContaining("blocking");

        ReactiveRedisLocks later = FIXTURE.locks(builder -> builder);
        later.query(key).block(Await.PATIENCE);
        assertThat(FIXTURE.otherConnections()).isEqualTo(1);
        later.close().block(Await.PATIENCE);
        Await.until("the connection is closed", () -> FIXTURE.otherConnections() == 0);
    }

    @ParameterizedTest
    @MethodSource("ways")
    void refusedConnectionIsAnErrorThatNamesTheAddress(Way way) throws IOException {
        int nobody = portOfNobody();
        RedisURI refused = RedisURI.create("redis://127.0.0.1:" + nobody);

        assertThatThrownBy(() -> way.apply(refused).block(Await.PATIENCE))
                .isInstanceOf(RedisException.class)
                .hasMessageContaining("127.0.0.1").hasMessageContaining(Integer.toString(nobody));
    }

    @ParameterizedTest
    @MethodSource("ways")
    @Tag("slow")
    @Tag("versions")
    void serverThatDoesNotAnswerIsAnErrorWithinTheTimeoutOfTheUri(Way way) {
        RedisURI impatient = uri();
        impatient.setTimeout(Duration.ofMillis(300));
        FIXTURE.server().pause();

        assertThatThrownBy(() -> way.apply(impatient).block(Await.PATIENCE)).isInstanceOf(RedisException.class);
    }

    @ParameterizedTest
    @MethodSource("ways")
    void wrongPasswordIsAnError(Way way) {
        RedisURI wrong = RedisURI.builder(uri()).withAuthentication("nobody", "wrong".toCharArray()).build();

        // The server says WRONGPASS, but now and then Lettuce sees the end of the connection first and tells that.
        assertThatThrownBy(() -> way.apply(wrong).block(Await.PATIENCE)).isInstanceOf(RedisException.class);
    }

    @ParameterizedTest
    @MethodSource("waysWithoutBlocking")
    void nothingIsConnectedBeforeASubscriptionAndEachOneConnects(Way way) {
        long before = received();
        Mono<ReactiveRedisLocks> connecting = way.apply(uri());
        assertThat(received()).isEqualTo(before);

        ReactiveRedisLocks one = connecting.block(Await.PATIENCE);
        ReactiveRedisLocks other = connecting.block(Await.PATIENCE);

        assertThat(received()).isEqualTo(before + 2);
        one.close().block(Await.PATIENCE);
        assertThat(other.take(key, "ours", EXPIRY).block(Await.PATIENCE)).isTrue();
        other.close().block(Await.PATIENCE);
    }

    @ParameterizedTest
    @MethodSource("waysWithoutBlocking")
    void connectThatIsCancelledOnTheWayLeavesNoConnection(Way way) {
        long receivedBefore = received();
        FIXTURE.server().pause();
        Disposable connecting = way.apply(uri()).subscribe();
        // The kernel has accepted the connection, or will; the server greets it when it goes on.
        connecting.dispose();

        FIXTURE.server().resume();

        Await.until("it was on the way", () -> received() > receivedBefore);
        Await.until("the connection is closed", () -> FIXTURE.otherConnections() == 0);
    }

    @ParameterizedTest
    @MethodSource("waysWithoutBlocking")
    @Tag("slow")
    @Tag("versions")
    void connectsThatAreCancelledAtAnyMomentLeaveNoConnection(Way way) throws InterruptedException {
        long receivedBefore = received();
        Mono<ReactiveRedisLocks> connecting = way.apply(uri());
        for (int round = 0; round < ROUNDS; round++) {
            Taker<ReactiveRedisLocks> each = new Taker<>(locks -> locks.close().subscribe());
            connecting.subscribe(each);
            Thread.sleep(round % 10); // from before the greeting to after it
            each.cancel();
        }

        Await.until("all were on the way", () -> received() >= receivedBefore + ROUNDS);
        Await.until("all connections are closed", () -> FIXTURE.otherConnections() == 0);
    }

    @Test
    void clientWithoutAnAddressIsRefusedWithTheReason() {
        assertThatThrownBy(() -> ReactiveRedisLocks.create(clientOf(null)))
                .isInstanceOf(IllegalStateException.class).hasMessageContaining("RedisURI");
        assertThatThrownBy(() -> ReactiveRedisLocks.builder(clientOf(null)).connect().block(Await.PATIENCE))
                .isInstanceOf(IllegalStateException.class).hasMessageContaining("RedisURI");
    }

    private static RedisClient clientOf(RedisURI uri) {
        return FIXTURE.client(uri, ClientOptions.create());
    }

    private static RedisURI uri() {
        return RedisURI.create(FIXTURE.server().uri());
    }

    private static int portOfNobody() throws IOException {
        try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return socket.getLocalPort();
        }
    }

    /** Connections that the server has accepted since its start. */
    private static long received() {
        return FIXTURE.redis().info("stats").lines()
                .filter(line -> line.startsWith("total_connections_received:"))
                .mapToLong(line -> Long.parseLong(line.substring(line.indexOf(':') + 1).trim()))
                .findFirst().orElseThrow();
    }
}
