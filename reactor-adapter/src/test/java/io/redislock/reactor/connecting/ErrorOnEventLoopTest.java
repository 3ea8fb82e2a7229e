package io.redislock.reactor.connecting;

import static io.redislock.reactor.support.LocksFixture.PATIENT;
import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisCommandTimeoutException;
import io.lettuce.core.event.command.CommandListener;
import io.lettuce.core.event.command.CommandStartedEvent;
import io.lettuce.core.protocol.CommandHandler;
import io.lettuce.core.protocol.RedisCommand;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.NettyCustomizer;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.DuplicatedByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelOutboundHandlerAdapter;
import io.netty.channel.ChannelPromise;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.FencedWrites;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import java.util.List;
import java.util.ServiceConfigurationError;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;

/** An {@code Error} of the application must not reach Lettuce, and one inside Lettuce must not shift any reply. */
@Tag("slow")
@Tag("versions")
class ErrorOnEventLoopTest {

    private static final String TRIGGER = "trigger";
    private static final String REPLACING = "Replacing the connection";
    private static final List<String> KEYS = List.of("a", "b", "c");

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final EmbeddedRedis server = deployment.closeAfterTest(EmbeddedRedis.start());
    private final FaultProxy proxy = deployment.closeAfterTest(FaultProxy.to(server));
    private final RedisClient client = deployment.closeAfterTest(RedisClient.create(
            deployment.resources(ClientResources.builder().nettyCustomizer(new FaultInjector())), proxy.uri()));
    private final LoggedLines log = deployment.closeAfterTest(new LoggedLines());
    private final AtomicBoolean triggered = new AtomicBoolean();
    private final AtomicBoolean failTracking = new AtomicBoolean();
    private volatile Fault fault;

    /** What happens once Lettuce has queued the trigger's command for a reply. */
    enum Fault {
        WRITE_IS_LOST, LOST_WRITE_TIMES_OUT, WRITE_THROWS, READ_THROWS_AFTER_TIMEOUT, SOCKET_THROWS_AFTER_TIMEOUT
    }

    @ParameterizedTest
    @ValueSource(strings = {"take", "query", "extend", "release", "inspect", "acquire"})
    void subscribersErrorIsLoggedAndFailsNoOtherCall(String operation) {
        ReactiveRedisLocks locks = connect();
        Mono<?> call = switch (operation) {
            case "take" -> locks.take(TRIGGER, "owner", PATIENT.expiry());
            case "query" -> locks.query(TRIGGER);
            case "extend" -> locks.extend(TRIGGER, "owner", PATIENT.expiry());
            case "release" -> locks.release(TRIGGER, "owner");
            case "inspect" -> locks.inspect(TRIGGER);
            default -> locks.acquire(TRIGGER, PATIENT.noWait());
        };
        call.block(Await.PATIENCE); // loads its script

        assertErrorIsContained(call, locks::query);
    }

    @Test
    void subscribersErrorFailsNoOtherFencedWrite() {
        FencedWrites writes = FencedWrites.create(client);
        deployment.closeAfterTest(() -> writes.close().block(Await.PATIENCE));
        writes.set(TRIGGER, "value", 2).block(Await.PATIENCE);

        assertErrorIsContained(writes.set(TRIGGER, "stale", 1),
                key -> writes.set(key, "value", 1).map(accepted -> accepted ? key : "rejected"));
    }

    @Test
    void subscribersErrorFailsNoOtherReaderOfItsKey() {
        ReactiveRedisLocks locks = connect();
        List<RedisLock> readers = Stream.generate(() -> locks.acquireOrFail(TRIGGER, PATIENT.readLock())
                .block(Await.PATIENCE)).limit(KEYS.size() + 2).toList();
        proxy.blackhole(true);
        readers.get(KEYS.size() + 1).extend(PATIENT.expiry()).subscribe(); // the others share the next command

        assertErrorIsContained(readers.get(KEYS.size()).extend(PATIENT.expiry()),
                key -> readers.get(KEYS.indexOf(key)).extend(PATIENT.expiry()).map(held -> held ? key : "lost"));
    }

    @Test
    void errorOfTheSubscriberOfConnectIsLogged() {
        CompletableFuture<ReactiveRedisLocks> connected = new CompletableFuture<>();

        ReactiveRedisLocks.builder(client).defaults(PATIENT).connect().subscribe(locks -> {
            connected.complete(locks);
            throw new NoClassDefFoundError("in a subscriber");
        });

        ReactiveRedisLocks locks = Mono.fromFuture(connected).block(Await.PATIENCE);
        deployment.closeAfterTest(() -> locks.close().block(Await.PATIENCE));
        Deployment.assertLockWorks(locks, TRIGGER);
        assertLoggedWithoutReplacing();
    }

    @ParameterizedTest
    @EnumSource
    void faultInsideLettuceReplacesTheConnection(Fault injected) {
        fault = injected;

        assertNoReplyIsShifted();
    }

    /** Lettuce wraps commands for a listener or for tracing, and a wrapper passes only the first failure on. */
    @ParameterizedTest
    @EnumSource
    void faultOfAWrappedCommandReplacesTheConnection(Fault injected) {
        fault = injected;
        client.addListener(new CommandListener() { });

        assertNoReplyIsShifted();
    }

    @Test
    void errorInTheFirstReadOfTheReplacementReplacesThatToo() {
        fault = Fault.WRITE_THROWS;
        failTracking.set(true);

        assertNoReplyIsShifted();
        assertThat(failTracking).isFalse();
    }

    @Test
    void errorWhileDispatchingReplacesTheConnection() {
        client.addListener(new CommandListener() {
            @Override
            public void commandStarted(CommandStartedEvent event) {
                if (isFirstTrigger(event.getCommand())) {
                    throw new StackOverflowError();
                }
            }
        });
        ReactiveRedisLocks locks = connect();

        assertThat(locks.query(TRIGGER).toFuture()).failsWithin(Await.PATIENCE).withThrowableThat()
                .withCauseInstanceOf(LockUnavailableException.class).withMessageContaining("StackOverflowError");

        assertThat(locks.query("a").block(Await.PATIENCE)).isEqualTo("a");
        assertThat(log.with(REPLACING)).hasSize(1);
    }

    @ParameterizedTest
    @ValueSource(strings = {"linkage", "other", "wrapped"})
    void listenersErrorBeforeTheWriteKeepsTheConnection(String kind) {
        client.addListener(new CommandListener() {
            @Override
            public void commandStarted(CommandStartedEvent event) {
                if (isFirstTrigger(event.getCommand())) {
                    switch (kind) {
                        case "linkage" -> throw new NoClassDefFoundError("in a listener");
                        case "other" -> throw new ServiceConfigurationError("in a listener");
                        default -> throw new IllegalStateException(new AssertionError("in a listener"));
                    }
                }
            }
        });
        ReactiveRedisLocks locks = connect();
        RedisLock held = locks.acquireOrFail("held", PATIENT).block(Await.PATIENCE);

        assertThat(locks.query(TRIGGER).toFuture()).failsWithin(Await.PATIENCE).withThrowableThat()
                .withCauseInstanceOf(LockUnavailableException.class).withMessageContaining("in a listener");

        assertCallsBehindGetTheirOwnReplies(locks::query);
        Deployment.assertStillHeld(held);
        assertThat(log.with(REPLACING)).isEmpty();
    }

    private ReactiveRedisLocks connect() {
        KEYS.forEach(key -> deployment.adminConnection(server).set(key, key));
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client));
        LocksFixture.settle(locks, "free");
        return locks;
    }

    private void assertErrorIsContained(Mono<?> call, Function<String, Mono<String>> echo) {
        proxy.blackhole(true);
        call.doOnSuccess(result -> {
            throw new NoClassDefFoundError("in a subscriber");
        }).subscribe();

        assertCallsBehindGetTheirOwnReplies(echo);
        assertLoggedWithoutReplacing();
    }

    private void assertLoggedWithoutReplacing() {
        Await.until("the error is logged", () -> !log.with("A subscriber of a lock threw").isEmpty());
        assertThat(log.with(REPLACING)).isEmpty();
    }

    private void assertNoReplyIsShifted() {
        deployment.adminConnection(server).set(TRIGGER, TRIGGER);
        ReactiveRedisLocks locks = connect();
        CompletableFuture<String> first = locks.query(TRIGGER)
                .onErrorReturn(LockUnavailableException.class, "unavailable").toFuture();

        assertCallsBehindGetTheirOwnReplies(locks::query);

        assertThat(first).succeedsWithin(Await.PATIENCE).isIn(TRIGGER, "unavailable");
        assertThat(log.with(REPLACING)).singleElement().asString().contains("WARN");
    }

    private void assertCallsBehindGetTheirOwnReplies(Function<String, Mono<String>> echo) {
        List<CompletableFuture<String>> behind = KEYS.stream().map(echo).map(Mono::toFuture).toList();
        proxy.blackhole(false);

        KEYS.forEach(key -> assertThat(behind.get(KEYS.indexOf(key))).succeedsWithin(Await.PATIENCE).isEqualTo(key));
    }

    private boolean isFirstTrigger(Object message) {
        return message instanceof RedisCommand<?, ?, ?> command && command.getArgs() != null
                && command.getArgs().toCommandString().contains(TRIGGER) && !triggered.getAndSet(true);
    }

    @SuppressWarnings("deprecation")
    private static ByteBuf unreadableInput() {
        return new DuplicatedByteBuf(Unpooled.buffer()) {
            @Override
            public boolean isReadable() {
                throw new InternalError("while reading");
            }
        };
    }

    private final class FaultInjector extends ChannelOutboundHandlerAdapter implements NettyCustomizer {

        @Override
        public void afterChannelInitialized(Channel channel) {
            channel.pipeline().addBefore(channel.pipeline().context(CommandHandler.class).name(), null,
                    new FaultInjector());
        }

        @Override
        public void write(ChannelHandlerContext context, Object message, ChannelPromise promise) {
            if (triggered.get() && message instanceof RedisCommand<?, ?, ?> command && command.getArgs() != null
                    && command.getArgs().toCommandString().contains("TRACKING") && failTracking.getAndSet(false)) {
                context.write(message, promise);
                context.pipeline().get(CommandHandler.class).getStack().remove()
                        .completeExceptionally(new InternalError("while reading"));
            } else if (fault == null || !isFirstTrigger(message)) {
                context.write(message, promise);
            } else if (fault == Fault.WRITE_THROWS) {
                throw new StackOverflowError();
            } else if (fault == Fault.LOST_WRITE_TIMES_OUT) {
                ((RedisCommand<?, ?, ?>) message).completeExceptionally(new RedisCommandTimeoutException());
            } else if (fault != Fault.WRITE_IS_LOST) {
                context.write(message, promise);
                ((RedisCommand<?, ?, ?>) message).completeExceptionally(new RedisCommandTimeoutException());
                if (fault == Fault.READ_THROWS_AFTER_TIMEOUT) {
                    context.fireChannelRead(unreadableInput());
                } else {
                    context.fireExceptionCaught(new InternalError("while reading"));
                }
            }
        }
    }
}
