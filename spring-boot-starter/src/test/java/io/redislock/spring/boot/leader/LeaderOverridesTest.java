package io.redislock.spring.boot.leader;

import static org.assertj.core.api.Assertions.assertThat;
import static org.mockito.Mockito.verifyNoInteractions;

import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.testsupport.Await;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.bean.override.convention.TestBean;
import org.springframework.test.context.bean.override.mockito.MockitoBean;
import org.springframework.test.context.bean.override.mockito.MockitoSpyBean;

/** The three beans have one key, so the context starts only if two of them are skipped. */
@SpringBootTest(webEnvironment = SpringBootTest.WebEnvironment.NONE, properties = "redislock.in-memory=true")
@DirtiesContext
class LeaderOverridesTest {

    @MockitoBean(name = "mocked")
    private Relay mocked;
    @MockitoSpyBean(name = "spied")
    private Relay spied;
    @TestBean(name = "faked")
    private Relay faked;

    static Relay faked() {
        return new Relay();
    }

    @Test
    void onlyTheSpyLeads() {
        Await.until("the spy leads", () -> !spied.terms.isEmpty());

        verifyNoInteractions(mocked);
        assertThat(faked.calls).hasValue(0);
    }

    @Configuration(proxyBeanMethods = false)
    @ImportAutoConfiguration(RedisLockAutoConfiguration.class)
    static class Application {

        @Bean
        Relay mocked() {
            return new Relay();
        }

        @Bean
        Relay spied() {
            return new Relay();
        }

        @Bean
        Relay faked() {
            return new Relay();
        }
    }
}
