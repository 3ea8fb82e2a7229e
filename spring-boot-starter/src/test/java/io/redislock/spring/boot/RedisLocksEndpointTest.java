package io.redislock.spring.boot;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.RecordComponent;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.UUID;

import com.jayway.jsonpath.DocumentContext;
import com.jayway.jsonpath.JsonPath;
import io.redislock.LocalHold;
import io.redislock.LockInfo;
import io.redislock.reactor.LocksInUse;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Documentation;
import io.redislock.testsupport.RedisServer;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;

/** Which locks an application says that it has. That this is answered over HTTP is in {@link ServiceTest}. */
class RedisLocksEndpointTest {

    private final ApplicationContextRunner runner = Contexts.on(RedisServer.shared())
            .withConfiguration(AutoConfigurations.of(RedisLocksEndpointAutoConfiguration.class));
    private final String key = "endpoint:" + UUID.randomUUID();

    @Test
    void thereIsNoneUnlessItIsExposed() {
        runner.run(context -> assertThat(context).hasNotFailed().doesNotHaveBean(RedisLocksEndpoint.class));
    }

    @Test
    void theAnswerHasTheFieldsThatAreDocumented() {
        DocumentContext documented = JsonPath.parse(Documentation.blocks("json").get(0));

        assertThat(documented.<Map<String, ?>>read("$").keySet()).containsExactlyElementsOf(
                fields(LocksInUse.class));
        assertThat(documented.<Map<String, ?>>read("$.held[0]").keySet())
                .containsExactlyElementsOf(fields(LocalHold.class));
        assertThat(documented.<Map<String, ?>>read("$.waiting[0]").keySet())
                .containsExactlyElementsOf(fields(LocksInUse.Waiting.class));
    }

    @Test
    void aKeyIsLockedHereOrElsewhereOrNotAtAll() {
        runner.withPropertyValues("management.endpoints.web.exposure.include=redislocks").run(context -> {
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            RedisLocksEndpoint endpoint = context.getBean(RedisLocksEndpoint.class);
            assertThat(endpoint.key(key).block(Await.PATIENCE))
                    .isEqualTo(new RedisLocksEndpoint.Key(false, LockInfo.Kind.FREE, List.of(), null, null));

            RedisLock lock = locks.acquire(key).block(Await.PATIENCE);
            assertThat(endpoint.key(key).block(Await.PATIENCE)).satisfies(here -> {
                assertThat(here.locked()).isTrue();
                assertThat(here.held()).extracting(LocalHold::key).isEqualTo(key);
            });
            lock.release().block(Await.PATIENCE);

            locks.take(key, "as another process would", Await.PATIENCE).block(Await.PATIENCE);
            assertThat(endpoint.key(key).block(Await.PATIENCE)).satisfies(elsewhere -> {
                assertThat(elsewhere.locked()).isTrue();
                assertThat(elsewhere.held()).isNull();
                assertThat(elsewhere.holders()).singleElement().matches(holder -> holder.instance().isEmpty());
            });
        });
    }

    private static List<String> fields(Class<?> answer) {
        return Arrays.stream(answer.getRecordComponents()).map(RecordComponent::getName).toList();
    }
}
