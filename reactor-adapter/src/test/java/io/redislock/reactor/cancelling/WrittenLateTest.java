package io.redislock.reactor.cancelling;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.TimeoutOptions;
import io.lettuce.core.protocol.CommandEncoder;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.NettyCustomizer;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelOutboundHandlerAdapter;
import io.netty.channel.ChannelPromise;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import java.time.Duration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

/**
 * An acquisition times out after Lettuce has looked whether it is over, and before it is written. Here the event loop
 * stands still in between, else for microseconds. The key must not stay, whether or not a reply comes.
 */
@Tag("slow")
class WrittenLateTest {

    private static final Duration TIMEOUT = Duration.ofMillis(100);

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn();

    private volatile boolean standsStill;
    private final ClientResources resources = ClientResources.builder().nettyCustomizer(new NettyCustomizer() {

        @Override
        public void afterChannelInitialized(Channel channel) {
            String encoder = channel.pipeline().context(CommandEncoder.class).name();
            channel.pipeline().addAfter(encoder, "stands still", new ChannelOutboundHandlerAdapter() {

                @Override
                public void write(ChannelHandlerContext context, Object message, ChannelPromise promise) {
                    while (standsStill) {
                        // BlockHound lets no event loop sleep
                    }
                    context.write(message, promise);
                }
            });
        }
    }).build();
    private final FaultProxy proxy = FIXTURE.proxy();
    private final RedisClient client = RedisClient.create(resources, proxy.uri());

    @AfterEach
    void shutDown() {
        client.shutdown();
        resources.shutdown();
    }

    @ParameterizedTest(name = "timeout of the client: {0}, the connection breaks: {1}")
    @CsvSource({"false, false", "false, true", "true, false", "true, true"})
    void leavesNoKey(boolean timeoutOfTheClient, boolean connectionBreaks) {
        client.setOptions(timeoutOfTheClient
                ? ClientOptions.builder().timeoutOptions(TimeoutOptions.enabled(TIMEOUT)).build()
                : ClientOptions.create());
        ReactiveRedisLocks locks = FIXTURE.locks(client, builder -> builder);
        locks.withLock(FIXTURE.freshKey(), lock -> Mono.empty()).block(Await.PATIENCE);
        String key = FIXTURE.freshKey();
        LockOptions options = timeoutOfTheClient ? LocksFixture.PATIENT : LocksFixture.PATIENT.commandTimeout(TIMEOUT);
        long before = FIXTURE.calls("set");
        proxy.cutOnNextReply(connectionBreaks ? 1 : 0);

        Await.until("it was written late", () -> { // on a busy machine it may not get that far
            standsStill = true;
            assertThatThrownBy(() -> locks.acquire(key, options).block(Await.PATIENCE))
                    .isInstanceOf(LockUnavailableException.class);
            standsStill = false;
            return Await.within(Duration.ofSeconds(1), () -> FIXTURE.calls("set") > before);
        });

        Await.until("the key is free", () -> !FIXTURE.exists(key));
        locks.close().block(Await.PATIENCE);
    }
}
