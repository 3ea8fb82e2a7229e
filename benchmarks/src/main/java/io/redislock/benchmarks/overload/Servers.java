package io.redislock.benchmarks.overload;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.StatusOutput;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.CommandType;
import io.redislock.benchmarks.load.Load;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import java.time.Duration;
import java.util.List;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;

/** The servers of one run, which can be frozen or slowed. */
final class Servers implements AutoCloseable {

    private final RedisClient client = RedisClient.create();
    private final Disposable.Swap slowCommands = Disposables.swap();
    private final List<EmbeddedRedis> nodes;
    private final List<FaultProxy> proxies;

    Servers(Scenario scenario) {
        nodes = switch (scenario) {
            case FROZEN_CLUSTER, PIPELINE_CLUSTER -> RedisCluster.start(3, 0).nodes();
            case FROZEN_REDLOCK, PIPELINE_REDLOCK -> Stream.generate(EmbeddedRedis::start).limit(3).toList();
            default -> List.of(EmbeddedRedis.start("enable-debug-command local"));
        };
        proxies = scenario == Scenario.BOUNDED_QUEUE ? nodes.stream().map(FaultProxy::to).toList() : List.of();
        proxies.forEach(proxy -> proxy.delayReplies(Duration.ofMillis(10)));
    }

    List<String> uris() {
        return proxies.isEmpty() ? nodes.stream().map(EmbeddedRedis::uri).toList()
                : proxies.stream().map(FaultProxy::uri).toList();
    }

    /** Returns after the thaw. */
    void freeze(int seconds) {
        nodes.forEach(EmbeddedRedis::pause);
        Load.sleep(seconds);
        nodes.forEach(EmbeddedRedis::resume);
    }

    /** From now on, runs commands of 100 ms back to back. They sleep, to leave the processor to the application. */
    void slowDown() {
        var redis = client.connect(RedisURI.create(uris().get(0))).async();
        slowCommands.update(Mono.fromCompletionStage(() -> redis.dispatch(CommandType.DEBUG,
                        new StatusOutput<>(StringCodec.UTF8),
                        new CommandArgs<>(StringCodec.UTF8).add("SLEEP").add("0.1")))
                .repeat().subscribe());
    }

    /** The keys on all servers, after at most two seconds for releases that are under way. */
    long keysLeft() {
        var connections = uris().stream().map(uri -> client.connect(RedisURI.create(uri)).sync()).toList();
        LongSupplier keys = () -> connections.stream().mapToLong(RedisCommands::dbsize).sum();
        Await.within(Duration.ofSeconds(2), () -> keys.getAsLong() == 0);
        return keys.getAsLong();
    }

    @Override
    public void close() {
        slowCommands.dispose();
        client.shutdown();
        proxies.forEach(FaultProxy::close);
        nodes.forEach(EmbeddedRedis::close);
    }
}
