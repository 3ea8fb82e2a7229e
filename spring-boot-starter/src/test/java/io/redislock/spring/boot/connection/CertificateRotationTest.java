package io.redislock.spring.boot.connection;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.KillArgs;
import io.lettuce.core.RedisClient;
import io.lettuce.core.SslOptions;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Contexts;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Certificate;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FreePort;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;

/** The application replaces the options of the factory's client while it runs. */
@Tag("slow")
class CertificateRotationTest {

    @Test
    void aLeaseOutlivesAChangeOfCertificate(@TempDir Path oldFolder, @TempDir Path newFolder) throws Exception {
        Certificate old = Certificate.selfSigned(oldFolder);
        Certificate renewed = Certificate.selfSigned(newFolder);
        int port = FreePort.find();
        try (EmbeddedRedis redis = EmbeddedRedis.start("tls-port " + port, "tls-cert-file " + old.pem(),
                "tls-key-file " + old.key(), "tls-auth-clients no");
                RedisClient admin = RedisClient.create(redis.uri())) {
            Contexts.runner().withPropertyValues("spring.data.redis.host=127.0.0.1", "spring.data.redis.port=" + port,
                    "spring.data.redis.ssl.bundle=redis", "redislock.command-timeout=15s",
                    "spring.ssl.bundle.pem.redis.truststore.certificate=file:" + old.pem()).run(context -> {
                RedisLock held = context.getBean(ReactiveRedisLocks.class).acquireOrFail("held").block(Await.PATIENCE);
                var client = (RedisClient) context.getBean(LettuceConnectionFactory.class).getRequiredNativeClient();

                client.setOptions(client.getOptions().mutate()
                        .sslOptions(SslOptions.builder().trustManager(renewed.pem().toFile()).build()).build());
                RedisCommands<String, String> server = admin.connect().sync();
                server.configSet(
                        Map.of("tls-cert-file", renewed.pem().toString(), "tls-key-file", renewed.key().toString()));
                server.clientKill(KillArgs.Builder.typeNormal());

                assertThat(held.extend(Duration.ofMinutes(1)).block(Await.PATIENCE)).isTrue();
                assertThat(held.release().block(Await.PATIENCE)).isTrue();
            });
        }
    }
}
