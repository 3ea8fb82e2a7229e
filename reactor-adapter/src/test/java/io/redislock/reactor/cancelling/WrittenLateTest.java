package io.redislock.reactor.cancelling;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.TimeoutOptions;
import io.lettuce.core.protocol.CommandEncoder;
import io.lettuce.core.protocol.RedisCommand;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.NettyCustomizer;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelOutboundHandlerAdapter;
import io.netty.channel.ChannelPromise;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

/**
 * An acquisition times out after Lettuce has looked whether it is over, and before it is written. Here the event loop
 * stands still in between, else for microseconds. Its caller is told that it had no effect, so it must not run.
 */
@Tag("slow")
class WrittenLateTest {

    private static final Duration TIMEOUT = Duration.ofMillis(100);

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn();

    private volatile boolean standsStill;
    private volatile boolean timersAreHeld = true;
    private final ClientResources resources = ClientResources.builder().nettyCustomizer(new NettyCustomizer() {

        @Override
        public void afterChannelInitialized(Channel channel) {
            String encoder = channel.pipeline().context(CommandEncoder.class).name();
            channel.pipeline().addAfter(encoder, "stands still", new ChannelOutboundHandlerAdapter() {

                @Override
                public void write(ChannelHandlerContext context, Object message, ChannelPromise promise) {
                    if (standsStill && containsAcquisition(message)) {
                        timersAreHeld = false;
                        spinWhile(() -> standsStill);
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
        standsStill = false;
        timersAreHeld = false;
        client.shutdown();
        resources.shutdown();
    }

    @ParameterizedTest(name = "timeout of the client: {0}, the connection breaks: {1}")
    @CsvSource({"false, false", "false, true", "true, false", "true, true"})
    void neverRuns(boolean timeoutOfTheClient, boolean connectionBreaks) {
        client.setOptions(timeoutOfTheClient
                ? ClientOptions.builder().timeoutOptions(shortTimeoutWhileStandingStill()).build()
                : ClientOptions.create());
        ReactiveRedisLocks locks = FIXTURE.locks(client, builder -> builder);
        locks.withLock(FIXTURE.freshKey(), lock -> Mono.empty()).block(Await.PATIENCE);
        String key = FIXTURE.freshKey();
        LocksFixture.settle(locks, key);
        LockOptions options = timeoutOfTheClient ? LocksFixture.PATIENT : LocksFixture.PATIENT.commandTimeout(TIMEOUT);
        List<String> sent = new CopyOnWriteArrayList<>();
        // Fails the write probe of any further connection, which would otherwise replace this one if a timer is late.
        proxy.answerWithError("READONLY replica", false, command -> sent.add(command) && command.startsWith("DEL "));
        proxy.cutOnNextReply(connectionBreaks ? 1 : 0);
        holdUntilTheWriteBegins(task -> TimeSource.SYSTEM.schedule(task, Duration.ZERO));
        holdUntilTheWriteBegins(task -> resources.timer().newTimeout(timeout -> task.run(), 0, TimeUnit.SECONDS));
        standsStill = true;

        assertThatThrownBy(() -> locks.acquire(key, options).doOnError(failure -> standsStill = false)
                .block(Await.PATIENCE)).isInstanceOfSatisfying(LockUnavailableException.class,
                        unavailable -> assertThat(unavailable.outcomeUnknown()).isFalse());

        LocksFixture.settle(locks, key);
        assertThat(sent).noneMatch(command -> command.matches("(SET|EVALSHA) .*")).contains("PING");
        assertThat(FIXTURE.exists(key)).isFalse();
        FIXTURE.put(key, "other", Await.PATIENCE);
        assertThat(locks.query(key).block(Await.PATIENCE)).as("a later command gets its own reply").contains("other");
        locks.close().block(Await.PATIENCE);
    }

    private TimeoutOptions shortTimeoutWhileStandingStill() {
        return TimeoutOptions.builder().timeoutSource(new TimeoutOptions.TimeoutSource() {

            @Override
            public long getTimeout(RedisCommand<?, ?, ?> command) {
                return (standsStill ? TIMEOUT : Await.PATIENCE).toMillis();
            }
        }).build();
    }

    /** Occupies a timer's only thread. A timeout that came earlier would keep the command from being written at all. */
    private void holdUntilTheWriteBegins(Consumer<Runnable> timer) {
        AtomicBoolean held = new AtomicBoolean();
        timer.accept(() -> {
            held.set(true);
            spinWhile(() -> timersAreHeld);
        });
        Await.until("the timer is held", held::get);
    }

    private static boolean containsAcquisition(Object message) {
        if (message instanceof Collection<?> batch) {
            return batch.stream().anyMatch(WrittenLateTest::containsAcquisition);
        }
        return message instanceof StoreCommand<?> command && command.purpose() == StoreCommand.Purpose.ACQUISITION;
    }

    private static void spinWhile(BooleanSupplier condition) {
        while (condition.getAsBoolean()) {
            // BlockHound lets neither an event loop nor a timer sleep, or even call onSpinWait.
        }
    }
}
