package io.redislock.spring.boot.web;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.RedisLockWebFluxAutoConfiguration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.test.context.runner.ReactiveWebApplicationContextRunner;
import org.springframework.context.annotation.Bean;
import org.springframework.http.HttpStatus;
import org.springframework.http.server.reactive.HttpHandlerDecoratorFactory;
import org.springframework.test.web.reactive.server.WebTestClient;
import org.springframework.web.reactive.config.EnableWebFlux;
import org.springframework.web.server.WebExceptionHandler;
import org.springframework.web.server.WebFilter;
import reactor.core.publisher.Mono;

/** Other starters and the application do not take the starter's web beans for their own. */
class ForeignFilterTest {

    private final ReactiveWebApplicationContextRunner runner = new ReactiveWebApplicationContextRunner()
            .withUserConfiguration(Web.class)
            .withConfiguration(AutoConfigurations.of(RedisLockWebFluxAutoConfiguration.class, CompanyStarter.class));

    @Test
    void filterOfAnotherStarterStillRejectsRequests() {
        runner.run(context -> assertThat(WebTestClient.bindToApplicationContext(context).build().get().uri("/")
                .exchange().returnResult(String.class).getStatus()).isEqualTo(HttpStatus.UNAUTHORIZED));
    }

    @Test
    void serviceGetsTheOnlyBeanOfEachType() {
        runner.withBean(Service.class).run(context -> assertThat(context.getBean(Service.class)).isEqualTo(new Service(
                context.getBean("authentication", WebFilter.class),
                context.getBean("decorator", HttpHandlerDecoratorFactory.class),
                List.of(context.getBean("responseStatusExceptionHandler", WebExceptionHandler.class)))));
    }

    record Service(WebFilter filter, HttpHandlerDecoratorFactory decorators, List<WebExceptionHandler> handlers) {
    }

    @EnableWebFlux
    static class Web {
    }

    @AutoConfiguration(after = RedisLockWebFluxAutoConfiguration.class)
    static class CompanyStarter {

        @Bean
        @ConditionalOnMissingBean
        WebFilter authentication() {
            return (exchange, chain) -> Mono.fromRunnable(() ->
                    exchange.getResponse().setStatusCode(HttpStatus.UNAUTHORIZED));
        }

        @Bean
        @ConditionalOnMissingBean
        HttpHandlerDecoratorFactory decorator() {
            return handler -> handler;
        }
    }
}
