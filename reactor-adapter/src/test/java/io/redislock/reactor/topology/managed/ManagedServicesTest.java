package io.redislock.reactor.topology.managed;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.MaintNotificationsConfig;
import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.RedisURI;
import io.lettuce.core.protocol.ProtocolVersion;
import io.lettuce.core.pubsub.StatefulRedisPubSubConnection;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.internal.protocol.LockScript;
import io.redislock.reactor.FencedWrites;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisNode;
import io.redislock.testsupport.RedisProxy;
import io.redislock.testsupport.ReplicatedRedis;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Imitations of what managed services and proxies restrict, according to their documentation. */
@Tag("slow")
@Tag("versions")
class ManagedServicesTest {

    @Nested
    class WithoutTracking extends ManagedServiceContract {

        @Override
        Service start() {
            return restricted(deployment, "&* +@all -@admin -client|tracking -psubscribe -wait");
        }

        @Override
        String expectedNotificationMode() {
            return "Pub/Sub";
        }
    }

    @Nested
    class WithoutTrackingAndPubSub extends ManagedServiceContract {

        @Override
        Service start() {
            return restricted(deployment, "-@all +evalsha +eval +get +set +pttl +pexpire +del +ping +time +exists");
        }

        @Override
        String expectedNotificationMode() {
            return "polling";
        }
    }

    @Nested
    class Resp2 extends ManagedServiceContract {

        @Override
        Service start() {
            EmbeddedRedis server = deployment.closeAfterTest(EmbeddedRedis.start());
            RedisClient client = deployment.closeAfterTest(RedisClient.create(server.uri()));
            client.setOptions(ClientOptions.builder().protocolVersion(ProtocolVersion.RESP2).build());
            return new Service(server, client);
        }

        @Override
        String expectedNotificationMode() {
            return "Pub/Sub";
        }
    }

    @Nested
    class OneReplica extends ManagedServiceContract {

        @Override
        Service start() {
            RedisNode primary = deployment.closeAfterTest(ReplicatedRedis.start(1)).primary();
            return new Service(primary, deployment.closeAfterTest(RedisClient.create(primary.uri())));
        }

        @Override
        LockOptions waitingOptions() {
            return super.waitingOptions().connectedReplicas();
        }
    }

    @Nested
    class HaProxy extends ManagedServiceContract {

        private RedisNode primary;
        private RedisProxy proxy;

        @Override
        Service start() {
            assumeTrue(RedisProxy.isExpected("haproxy"), "haproxy is not installed");
            ReplicatedRedis servers = deployment.closeAfterTest(ReplicatedRedis.start(2));
            primary = servers.primary();
            proxy = deployment.closeAfterTest(RedisProxy.haproxy(servers.nodes()));
            return new Service(primary, deployment.closeAfterTest(RedisClient.create(proxy.uri())));
        }

        @Override
        LockOptions waitingOptions() {
            return super.waitingOptions().replicas(2);
        }

        @ParameterizedTest
        @EnumSource(ProtocolVersion.class)
        void primaryIsFoundBeforeTheFirstCall(ProtocolVersion protocol) {
            RedisClient client = deployment.closeAfterTest(RedisClient.create());
            client.setOptions(ClientOptions.builder().protocolVersion(protocol).build());
            for (int instance = 0; instance < 3; instance++) {
                String name = protocol + "-" + instance;

                deployment.locks(ReactiveRedisLocks.builder(client)
                        .uri(RedisURI.create(proxy.uri() + "?clientName=" + name)));

                Await.until(name + " is at the primary",
                        () -> deployment.adminConnection(primary).clientList().contains(name));
            }
        }
    }

    @Nested
    class Twemproxy extends ManagedServiceContract {

        private RedisClient client;

        @Override
        Service start() {
            assumeTrue(RedisProxy.isExpected("nutcracker"), "nutcracker is not installed");
            EmbeddedRedis server = deployment.closeAfterTest(EmbeddedRedis.start());
            client = clientOf(RedisProxy.nutcracker(server));
            return new Service(server, client);
        }

        @SuppressWarnings("deprecation") // the successor of setLibraryName needs Lettuce 7
        private RedisClient clientOf(RedisProxy proxy) {
            RedisURI uri = RedisURI.create(deployment.closeAfterTest(proxy).uri());
            uri.setLibraryName("");
            uri.setLibraryVersion("");
            ClientOptions.Builder options = ClientOptions.builder().protocolVersion(ProtocolVersion.RESP2);
            if (ClientOptions.class.getResource("MaintNotificationsConfig.class") != null) { // since Lettuce 7
                options.maintNotificationsConfig(MaintNotificationsConfig.disabled());
            }
            RedisClient made = deployment.closeAfterTest(RedisClient.create(uri));
            made.setOptions(options.build());
            return made;
        }

        @Override
        String expectedNotificationMode() {
            return "polling";
        }

        @Test
        void evictionPolicyIsCheckedThroughTheProxy() {
            EmbeddedRedis server =
                    deployment.closeAfterTest(EmbeddedRedis.start("maxmemory 100mb", "maxmemory-policy allkeys-lru"));
            try (LoggedLines log = new LoggedLines()) {
                deployment.locks(ReactiveRedisLocks.builder(clientOf(RedisProxy.nutcracker(server))));

                Await.until("the policy is logged", () -> log.with("allkeys-lru").size() == 1);
            }
        }

        /** The server runs the commands when it goes on, long after the proxy has answered them with an error. */
        @Test
        void timeoutOfTheProxyLeavesTheOutcomeUnknownAndNoLease() {
            EmbeddedRedis server = deployment.closeAfterTest(EmbeddedRedis.start());
            RedisClient impatient = clientOf(RedisProxy.nutcracker(server, Duration.ofMillis(400)));
            ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(impatient));
            FencedWrites writes = FencedWrites.create(impatient);
            deployment.closeAfterTest(() -> writes.close().block(Await.PATIENCE));
            Stream.of(LockScript.values())
                    .forEach(script -> deployment.adminConnection(server).scriptLoad(script.source()));
            writes.set("data", "old", 1).retryWhen(LocksFixture.IF_UNAVAILABLE).block(Await.PATIENCE);
            server.pause();

            List<Boolean> unknown = Flux.<Mono<?>>just(locks.acquire("lock"), writes.set("data", "new", 2),
                            locks.acquire("permit", LocksFixture.PATIENT.permits(2)))
                    .flatMap(call -> call.thenReturn(false).onErrorResume(LockUnavailableException.class,
                            failure -> Mono.just(failure.outcomeUnknown())))
                    .collectList().block(Await.PATIENCE);
            server.resume();

            assertThat(unknown).containsExactly(true, true, true);
            Await.until("the write has run", () -> "new".equals(deployment.adminConnection(server).get("data")));
            Await.until("nothing is held", () -> deployment.adminConnection(server).exists("lock", "permit") == 0);
        }

        @Test
        void connectionOfTheLocksGetsNoCommandThatEndsIt() {
            AtomicInteger disconnects = new AtomicInteger();
            client.addListener(new RedisConnectionStateListener() {
                @Override
                public void onRedisDisconnected(RedisChannelHandler<?, ?> connection) {
                    if (!(connection instanceof StatefulRedisPubSubConnection)) {
                        disconnects.incrementAndGet();
                    }
                }
            });

            contendingInstancesAllFinishAndNeverOverlap();

            assertThat(disconnects).hasValue(0);
            ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client));
            Await.until("Pub/Sub has failed", () -> !locks.notifications().contains("not connected"));
            assertThat(locks.notifications()).startsWith("polling");
        }
    }

    private static ManagedServiceContract.Service restricted(Deployment deployment, String permissions) {
        EmbeddedRedis server =
                deployment.closeAfterTest(EmbeddedRedis.start("user locks on >secret ~* " + permissions));
        RedisClient client =
                deployment.closeAfterTest(RedisClient.create(Deployment.uriForUser("locks", server.uri())));
        return new ManagedServiceContract.Service(server, client);
    }
}
