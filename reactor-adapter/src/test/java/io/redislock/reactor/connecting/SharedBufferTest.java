package io.redislock.reactor.connecting;

import static io.redislock.reactor.support.LocksFixture.PATIENT;
import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.SslOptions;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.protocol.CommandEncoder;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.NettyCustomizer;
import io.netty.buffer.ByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelOption;
import io.netty.channel.ChannelOutboundHandlerAdapter;
import io.netty.channel.ChannelPromise;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.BufferLeakCheck;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Certificate;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FreePort;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;

/** Commands that share a buffer get their own replies, whatever happens to the buffer. */
@Tag("slow")
@Tag("versions")
class SharedBufferTest {

    private static final String REPLACING = "Replacing the connection";
    private static final List<String> KEYS = IntStream.range(0, 24).mapToObj(index -> "key-" + index).toList();
    private static final List<String> BEFORE = KEYS.subList(0, 12);
    private static final List<String> AFTER = KEYS.subList(12, 24);
    private static final String LARGE = "x".repeat(200_000);
    /** More than one TLS record, so that Redis can read the commands before the large one. */
    private static final int PART_OF_THE_BUFFER = 20_000;

    private static Certificate certificate;

    @Order(0)
    @RegisterExtension
    final BufferLeakCheck buffers = new BufferLeakCheck();

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final int tlsPort = FreePort.find();
    private final EmbeddedRedis server = deployment.closeAfterTest(EmbeddedRedis.start("tls-port " + tlsPort,
            "tls-cert-file " + certificate.pem(), "tls-key-file " + certificate.key(),
            "tls-ca-cert-file " + certificate.pem(), "tls-auth-clients no"));
    private final RedisCommands<String, String> redis = deployment.adminConnection(server);
    private final LoggedLines log = deployment.closeAfterTest(new LoggedLines());
    private final ClientOptions.Builder options = ClientOptions.builder();
    private final List<ChannelPromise> writes = new CopyOnWriteArrayList<>();
    private final AtomicBoolean loseNextBuffer = new AtomicBoolean();
    private volatile Channel channel;
    private StallingRelay relay;
    private RedisClient client;
    private ReactiveRedisLocks locks;
    private Function<String, Mono<String>> echo = key -> locks.query(key);

    private record Flush(Map<String, CompletableFuture<String>> before, CompletableFuture<Boolean> large,
            Map<String, CompletableFuture<String>> after) {
    }

    @BeforeAll
    static void createCertificate(@TempDir Path folder) throws Exception {
        certificate = Certificate.selfSigned(folder);
    }

    @ParameterizedTest
    @CsvSource({"false, 4096", "false, 8192", "true, 4096", "true, 8192"})
    void resetInAHalfAnsweredBufferRepeatsOnlyTheUnanswered(boolean tls, int socketBuffer) throws Exception {
        connect(tls, socketBuffer);
        Flush flush = flushUntilStalled();
        assertThat(writes).hasSize(2).noneMatch(ChannelPromise::isDone);

        relay.resetConnections();
        relay.resume();

        assertAnswered(flush);
        String executed = redis.slowlogGet(1000).toString();
        BEFORE.forEach(key -> assertThat(executed).containsOnlyOnce("[GET, " + key + "]"));
        assertThat(log.with(REPLACING)).isEmpty();
        assertAnswered(flush());
        assertThat(writes).as("buffers on the new socket").hasSize(2);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void lostBufferIsSentAgainOnANewConnection(boolean tls) throws Exception {
        connect(tls, 8192);
        Channel first = channel;
        loseNextBuffer.set(true);

        assertAnswered(flush());

        assertThat(first.isOpen()).isFalse();
        assertThat(log.with(REPLACING)).singleElement().asString().contains("WARN", "StackOverflowError");
    }

    @Test
    void shutdownEndsTheCallsOfAHalfWrittenBuffer() throws Exception {
        connect(false, 8192);
        Flush flush = flushUntilStalled();

        client.shutdown();

        Await.until("the calls have failed", () -> flush.large.isCompletedExceptionally()
                && flush.after.values().stream().allMatch(CompletableFuture::isCompletedExceptionally));
        assertThat(log.with(REPLACING)).isEmpty();
    }

    @Test
    void answeredCommandsMakeRoomInABoundedRequestQueue() throws Exception {
        options.requestQueueSize(20);
        echo = key -> locks.extend(key, key, PATIENT.expiry()).map(held -> held ? key : "lost"); // may fill the queue
        connect(false, 8192);
        Flush flush = flushUntilStalled();

        relay.resume();

        assertAnswered(flush);
    }

    @Test
    void applicationsConnectionKeepsLettucesEncoder() throws Exception {
        connect(false, 8192);
        assertThat(channel.pipeline().get(CommandEncoder.class)).isNull();

        client.connect().sync().get(KEYS.get(0));

        assertThat(channel.pipeline().get(CommandEncoder.class)).isNotNull();
    }

    private void connect(boolean tls, int socketBuffer) throws Exception {
        KEYS.forEach(key -> redis.set(key, key));
        redis.configSet("slowlog-log-slower-than", "0");
        relay = deployment.closeAfterTest(new StallingRelay(tls ? tlsPort : server.port(), socketBuffer));
        NettyCustomizer customizer = new NettyCustomizer() {
            @Override
            public void afterChannelInitialized(Channel opened) {
                buffers.watch(opened);
                opened.config().setOption(ChannelOption.SO_SNDBUF, socketBuffer);
                opened.pipeline().addBefore(opened.pipeline().context(CommandEncoder.class).name(), null, new Tap());
            }
        };
        client = deployment.closeAfterTest(RedisClient.create(
                deployment.resources(ClientResources.builder().nettyCustomizer(customizer)),
                RedisURI.Builder.redis(server.host(), relay.port()).withSsl(tls).withVerifyPeer(false).build()));
        // Lettuce prepares TLS on the event loop, where the default generator would read a file.
        SecureRandom random = SecureRandom.getInstance("SHA1PRNG");
        random.setSeed(1);
        client.setOptions(options.sslOptions(SslOptions.builder().sslContext(ssl -> ssl.secureRandom(random)).build())
                .build());
        locks = deployment.locks(ReactiveRedisLocks.builder(client));
        locks.extend("free", "loads the script", PATIENT.expiry()).block(Await.PATIENCE);
        LocksFixture.settle(locks, "free");
        assertOwnReplies(echoAll(KEYS));
        redis.slowlogReset();
    }

    private Flush flushUntilStalled() {
        relay.stallAfter(PART_OF_THE_BUFFER);
        Flush flush = flush();
        assertOwnReplies(flush.before);
        channel.eventLoop().submit(() -> { }).syncUninterruptibly(); // sends what those replies have made room for
        return flush;
    }

    /** Sends small commands, a large one, and more small ones, in one flush. */
    private Flush flush() {
        redis.set("large", LARGE);
        Channel present = channel;
        ChannelOutboundHandlerAdapter noFlush = new ChannelOutboundHandlerAdapter() {
            @Override
            public void flush(ChannelHandlerContext context) {
            }
        };
        writes.clear();
        return present.eventLoop().submit(() -> {
            present.pipeline().addLast(noFlush);
            Flush calls = new Flush(echoAll(BEFORE), locks.extend("large", LARGE, PATIENT.expiry()).toFuture(),
                    echoAll(AFTER));
            present.eventLoop().execute(() -> present.pipeline().remove(noFlush).flush());
            return calls;
        }).syncUninterruptibly().getNow();
    }

    private Map<String, CompletableFuture<String>> echoAll(List<String> keys) {
        return keys.stream().collect(Collectors.toMap(key -> key, key -> echo.apply(key).toFuture()));
    }

    private static void assertAnswered(Flush flush) {
        assertOwnReplies(flush.before);
        assertThat(flush.large).succeedsWithin(Await.PATIENCE).isEqualTo(true);
        assertOwnReplies(flush.after);
    }

    private static void assertOwnReplies(Map<String, CompletableFuture<String>> calls) {
        calls.forEach((key, reply) -> assertThat(reply).succeedsWithin(Await.PATIENCE).isEqualTo(key));
    }

    /** Sees the buffers that leave the encoder. */
    private final class Tap extends ChannelOutboundHandlerAdapter {

        @Override
        public void write(ChannelHandlerContext context, Object bytes, ChannelPromise promise) {
            if (loseNextBuffer.getAndSet(false)) {
                ((ByteBuf) bytes).release();
                throw new StackOverflowError();
            }
            if (((ByteBuf) bytes).toString(StandardCharsets.UTF_8).contains("key-")) {
                channel = context.channel();
                writes.add(promise);
            }
            context.write(bytes, promise);
        }
    }
}
