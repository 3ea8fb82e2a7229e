package io.redislock.reactor.connecting;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.cluster.RedisClusterClient;
import io.redislock.reactor.FencedWrites;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.RedisServer;
import java.io.IOException;
import java.io.InputStream;
import java.time.Duration;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;

/** Connecting with a version of Lettuce that lacks a method that 6.6 has added, or that 7.9 deprecates. */
class UnsupportedLettuceTest {

    @ParameterizedTest
    @ValueSource(strings = {"reactive", "getTraceContextLater", "getReplayFilter"})
    @SuppressWarnings("unchecked")
    void everyWayToConnectFailsAndNamesTheSupportedVersions(String missingMethod) throws Exception {
        ClassLoader loader = new LettuceWithout(missingMethod);
        var program = (Function<String, List<String>>)
                loader.loadClass(Program.class.getName()).getConstructor().newInstance();
        ClassLoader ordinary = Thread.currentThread().getContextClassLoader();
        Thread.currentThread().setContextClassLoader(loader); // where Lettuce looks classes up by name

        try (RedisServer server = RedisServer.shared()) {
            assertThat(program.apply(server.uri())).hasSize(4).allSatisfy(outcome -> assertThat(outcome)
                    .contains("This version of Lettuce is not supported", "6.6", "7.x", missingMethod));
        } finally {
            Thread.currentThread().setContextClassLoader(ordinary);
        }
    }

    /** Connects in each way, and returns the outcomes as text. */
    public static final class Program implements Function<String, List<String>> {

        @Override
        public List<String> apply(String uri) {
            try (RedisClient client = RedisClient.create(uri);
                    RedisClient second = RedisClient.create(client.getResources(), uri);
                    RedisClient third = RedisClient.create(client.getResources(), uri);
                    RedisClusterClient cluster = RedisClusterClient.create(client.getResources(), uri)) {
                return Stream.of(ReactiveRedisLocks.builder(client).connect(),
                                ReactiveRedisLocks.builder(cluster).connect(),
                                ReactiveRedisLocks.builder(List.of(client, second, third)).connect(),
                                FencedWrites.connect(client, RedisURI.create(uri)))
                        .map(connecting -> connecting.thenReturn("connected").timeout(Duration.ofSeconds(10))
                                .onErrorResume(failure -> Mono.just(failure.toString())).block())
                        .toList();
            }
        }
    }

    /** Loads Lettuce and this library anew. In Lettuce's classes, it gives a method another name of the same length. */
    private static final class LettuceWithout extends ClassLoader {

        private final String method;

        LettuceWithout(String method) {
            super(UnsupportedLettuceTest.class.getClassLoader());
            this.method = method;
        }

        @Override
        protected synchronized Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
            if (!name.startsWith("io.lettuce.") && !name.startsWith("io.redislock.")) {
                return super.loadClass(name, resolve);
            }
            Class<?> loaded = findLoadedClass(name);
            return loaded != null ? loaded : findClass(name);
        }

        @Override
        protected Class<?> findClass(String name) throws ClassNotFoundException {
            try (InputStream file = getResourceAsStream(name.replace('.', '/') + ".class")) {
                if (file == null) {
                    throw new ClassNotFoundException(name);
                }
                String content = new String(file.readAllBytes(), ISO_8859_1);
                if (name.startsWith("io.lettuce.")) {
                    String length = "\0" + (char) method.length(); // precedes a name in the constant pool
                    content = content.replace(length + method, length + '_' + method.substring(1));
                }
                return defineClass(name, content.getBytes(ISO_8859_1), 0, content.length());
            } catch (IOException unreadable) {
                throw new ClassNotFoundException(name, unreadable);
            }
        }
    }
}
