package io.redislock.reactor.topology.failover;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.KillArgs;
import io.lettuce.core.MaintNotificationsConfig;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.SslOptions;
import io.lettuce.core.protocol.ProtocolVersion;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.SocketAddressResolver;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Certificate;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.FreePort;
import io.redislock.testsupport.RedisProxy;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

/** The check of the server lets the locks connect and reconnect in setups that hide or blur what it looks at. */
@Tag("slow")
@Tag("versions")
class ReconnectSetupsTest {

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final EmbeddedRedis primary = deployment.closeAfterTest(EmbeddedRedis.start(
            "user locks on >secret ~* -@all +evalsha +eval +get +set +pttl +pexpire +del +client|tracking +ping"));

    @Test
    void oneAddressMayLeadToAllSentinels() {
        assumeTrue(RedisProxy.isExpected("haproxy"), "haproxy is not installed");
        RedisProxy front = deployment.closeAfterTest(
                RedisProxy.haproxy(Stream.generate(() -> sentinel(primary, 1)).limit(3).toList()));

        assertSurvivesBreaks(deployment.locks(
                RedisURI.builder().withSentinelMasterId("main").withSentinel(RedisURI.create(front.uri())).build()));
    }

    @Test
    void portsMayBeMapped() {
        EmbeddedRedis announced = deployment.closeAfterTest(EmbeddedRedis.start());

        assertSurvivesBreaks(locks(mapping(announced.port(), primary.port()), sentinels(announced, 1)));
    }

    @Test
    void aMappedAddressKeepsTlsCredentialsAndDatabaseWithoutSentinels(@TempDir Path folder) throws Exception {
        Certificate certificate = Certificate.selfSigned(folder);
        int tlsPort = FreePort.find();
        EmbeddedRedis secure = deployment.closeAfterTest(EmbeddedRedis.start("tls-port " + tlsPort,
                "tls-cert-file " + certificate.pem(), "tls-key-file " + certificate.key(),
                "tls-ca-cert-file " + certificate.pem(), "tls-auth-clients no", "user locks on >secret ~* +@all"));
        List<FaultProxy> sentinels = sentinels(secure, 1);
        RedisURI uri = uri(sentinels).withAuthentication("locks", "secret").withDatabase(3).build();
        uri.setSsl(true);
        uri.getSentinels().forEach(sentinel -> sentinel.setSsl(false));
        RedisClient client = deployment.closeAfterTest(
                RedisClient.create(deployment.resources(mapping(secure.port(), tlsPort)), uri));
        // Lettuce prepares TLS on the event loop, which must read neither the certificate nor a seed from a file.
        byte[] trusted = Files.readAllBytes(certificate.pem());
        SecureRandom random = SecureRandom.getInstance("SHA1PRNG");
        random.setSeed(1);
        client.setOptions(ClientOptions.builder().sslOptions(SslOptions.builder().sslContext(ssl ->
                ssl.secureRandom(random).trustManager(new ByteArrayInputStream(trusted))).build()).build());
        RedisLock held = deployment.locks(ReactiveRedisLocks.builder(client)).acquire("held").block(Await.PATIENCE);

        sentinels.forEach(front -> front.refuse(true));
        sentinels.forEach(FaultProxy::cut);
        deployment.adminConnection(secure).clientKill(KillArgs.Builder.user("locks"));

        Deployment.assertStillHeld(held);
        assertThat(deployment.adminConnection(secure).clientList().lines())
                .anySatisfy(line -> assertThat(line).contains("laddr=127.0.0.1:" + tlsPort, "user=locks", "db=3"));
    }

    @Test
    void theLeaderOfAFailoverIsAskedForTheNewAddress() {
        List<FaultProxy> sentinels = sentinels(primary, 1);
        EmbeddedRedis old = deployment.closeAfterTest(EmbeddedRedis.start());
        String listed = Stream.of("ip", old.host(), "port", "" + old.port(), "config-epoch", "2",
                        "flags", "master,failover_in_progress")
                .map(word -> "$" + word.length() + "\r\n" + word + "\r\n").reduce("%4\r\n", String::concat).trim();
        sentinels.get(0).answerWith(command -> command.contains("MASTER") && !command.contains("ADDR") ? listed : null);
        ReactiveRedisLocks locks = locks(ClientResources.builder(), sentinels);

        sentinels.forEach(front -> front.refuse(true));
        sentinels.forEach(FaultProxy::cut);

        assertSurvivesBreaks(locks);
    }

    @Test
    void allConnectionsMayGoThroughASocksProxy() throws IOException {
        SocksProxy socks = deployment.closeAfterTest(new SocksProxy());

        assertSurvivesBreaks(locks(ClientResources.builder().nettyCustomizer(socks), sentinels(primary, 1)));
    }

    @Test
    void sentinelsMayBeSetUpAnewWhileOneStaysDown() {
        EmbeddedRedis old = deployment.closeAfterTest(EmbeddedRedis.start());
        List<FaultProxy> sentinels = sentinels(old, 5);
        ReactiveRedisLocks locks = locks(ClientResources.builder(), sentinels);

        sentinels.get(0).refuse(true);
        sentinels.subList(1, 3).forEach(front -> front.leadTo(sentinel(primary, 0)));
        sentinels.forEach(FaultProxy::cut);
        old.kill();

        Deployment.awaitLock(locks, "key");
        assertSurvivesBreaks(locks);
    }

    @ParameterizedTest(name = "frozen: {0}")
    @ValueSource(booleans = {false, true})
    void mostSentinelsMayBeDown(boolean frozen) {
        List<FaultProxy> sentinels = sentinels(primary, 1);
        sentinels.subList(1, 3).forEach(front -> {
            front.blackhole(frozen);
            front.refuse(!frozen);
        });

        assertSurvivesBreaks(locks(ClientResources.builder(), sentinels));
    }

    @ParameterizedTest
    @EnumSource
    void theDocumentedPermissionsSuffice(ProtocolVersion protocol) {
        RedisClient client = deployment.closeAfterTest(RedisClient.create(
                uri(sentinels(primary, 1)).withAuthentication("locks", "secret").build()));
        client.setOptions(ClientOptions.builder().protocolVersion(protocol).build());

        assertSurvivesBreaks(deployment.locks(ReactiveRedisLocks.builder(client)));

        assertThat(deployment.adminConnection(primary).aclLog()).noneMatch(entry -> entry.containsValue("role"));
    }

    @Test
    @SuppressWarnings("deprecation") // the successor of setLibraryName needs Lettuce 7
    void severalAddressesMayBeProxiesThatHangUpOnUnknownCommands() {
        assumeTrue(RedisProxy.isExpected("nutcracker"), "nutcracker is not installed");
        RedisURI twemproxy = RedisURI.create(deployment.closeAfterTest(RedisProxy.nutcracker(primary)).uri());
        List<FaultProxy> fronts = Stream.generate(() ->
                deployment.closeAfterTest(FaultProxy.to(twemproxy.getHost(), twemproxy.getPort()))).limit(2).toList();
        RedisURI[] uris = fronts.stream().map(front -> RedisURI.create(front.uri())).toArray(RedisURI[]::new);
        for (RedisURI uri : uris) {
            uri.setLibraryName("");
            uri.setLibraryVersion("");
        }
        ClientOptions.Builder options = ClientOptions.builder().protocolVersion(ProtocolVersion.RESP2);
        if (ClientOptions.class.getResource("MaintNotificationsConfig.class") != null) { // since Lettuce 7
            options.maintNotificationsConfig(MaintNotificationsConfig.disabled());
        }
        RedisClient client = deployment.closeAfterTest(RedisClient.create());
        client.setOptions(options.build());

        assertSurvives(deployment.locks(ReactiveRedisLocks.builder(client).uris(uris)),
                () -> fronts.forEach(FaultProxy::cut));
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 3})
    void aPrimaryThatRejectsWritesCanBeReadAfterABreak(int secondsOfOutage) {
        List<FaultProxy> sentinels = sentinels(primary, 1);
        ReactiveRedisLocks locks = locks(ClientResources.builder(), sentinels);
        deployment.adminConnection(primary).set("key", "theirs");
        deployment.adminConnection(primary).configSet("min-replicas-to-write", "1");

        sentinels.forEach(front -> front.refuse(true));
        breakConnections();
        Mono.delay(Duration.ofSeconds(secondsOfOutage)).block();
        sentinels.forEach(FaultProxy::reset);

        Await.until("the key is read", () -> "theirs".equals(
                locks.query("key").onErrorComplete(LockUnavailableException.class).block(Await.PATIENCE)));
    }

    @Test
    void aShutdownOfTheClientIsNoticedDuringAnOutage() {
        RedisClient client = deployment.closeAfterTest(RedisClient.create(uri(sentinels(primary, 1)).build()));
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client));
        LoggedLines log = deployment.closeAfterTest(new LoggedLines());
        primary.kill();
        Await.until("the outage is noticed", () -> !log.with("Redis cannot be reached").isEmpty());

        client.shutdown();

        Await.until("a call says so", () -> catchThrowableOfType(LockUnavailableException.class,
                () -> locks.acquire("key").block(Await.PATIENCE)).getMessage().contains("Call close() before"));
    }

    private void assertSurvivesBreaks(ReactiveRedisLocks locks) {
        assertSurvives(locks, this::breakConnections);
    }

    private void breakConnections() {
        deployment.adminConnection(primary).clientKill(KillArgs.Builder.typeNormal());
    }

    private void assertSurvives(ReactiveRedisLocks locks, Runnable fault) {
        RedisLock held = locks.acquireOrFail("held").block(Await.PATIENCE);
        for (int round = 0; round < 2; round++) {
            fault.run();
            Deployment.assertLockWorks(locks, "key");
        }
        Deployment.assertStillHeld(held);
        assertThat(deployment.adminConnection(primary).exists("held")).isOne();
    }

    private ReactiveRedisLocks locks(ClientResources.Builder resources, List<FaultProxy> sentinels) {
        RedisClient client = RedisClient.create(deployment.resources(resources), uri(sentinels).build());
        return deployment.locks(ReactiveRedisLocks.builder(deployment.closeAfterTest(client)));
    }

    private static ClientResources.Builder mapping(int announced, int real) {
        return ClientResources.builder().socketAddressResolver(new SocketAddressResolver() {

            @Override
            public SocketAddress resolve(RedisURI uri) {
                return new InetSocketAddress(uri.getHost(), uri.getPort() == announced ? real : uri.getPort());
            }
        });
    }

    private static RedisURI.Builder uri(List<FaultProxy> sentinels) {
        RedisURI.Builder uri = RedisURI.builder().withSentinelMasterId("main");
        sentinels.forEach(front -> uri.withSentinel(front.host(), front.port()));
        return uri;
    }

    private List<FaultProxy> sentinels(EmbeddedRedis named, int epoch) {
        return Stream.generate(() -> deployment.closeAfterTest(FaultProxy.to(sentinel(named, epoch)))).limit(3)
                .toList();
    }

    private EmbeddedRedis sentinel(EmbeddedRedis named, int epoch) {
        return deployment.closeAfterTest(EmbeddedRedis.start(
                "sentinel monitor main " + named.host() + " " + named.port() + " 2",
                "sentinel config-epoch main " + epoch));
    }
}
