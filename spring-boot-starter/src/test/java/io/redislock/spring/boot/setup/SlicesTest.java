package io.redislock.spring.boot.setup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.mockito.Mockito.when;

import io.redislock.LockNotAcquiredException;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.util.List;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIf;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringBootVersion;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration;
import org.springframework.boot.test.autoconfigure.data.r2dbc.DataR2dbcTest;
import org.springframework.boot.test.autoconfigure.web.reactive.WebFluxTest;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.ComponentScan.Filter;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.FilterType;
import org.springframework.data.annotation.Id;
import org.springframework.data.r2dbc.repository.Query;
import org.springframework.data.r2dbc.repository.R2dbcRepository;
import org.springframework.data.r2dbc.repository.config.EnableR2dbcRepositories;
import org.springframework.test.context.ContextConfiguration;
import org.springframework.test.context.bean.override.mockito.MockitoBean;
import org.springframework.test.web.reactive.server.WebTestClient;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** Test slices start with locked beans, whether or not they have locks. The WebFlux example covers Boot 4. */
@EnabledIf("isBoot3")
class SlicesTest {

    private static final String NO_SECURITY = "spring.autoconfigure.exclude="
            + "org.springframework.boot.autoconfigure.security.reactive.ReactiveSecurityAutoConfiguration";

    /** Boot 4 has the annotations in other packages. */
    static boolean isBoot3() {
        return SpringBootVersion.getVersion().startsWith("3.");
    }

    @Nested
    @WebFluxTest(properties = NO_SECURITY)
    @ContextConfiguration(classes = {Controller.class, Service.class})
    class WebWithoutLocks {

        @Test
        void annotationHasNoEffect(@Autowired WebTestClient client) {
            get(client).expectBody(String.class).isEqualTo("real");
        }
    }

    @Nested
    @WebFluxTest(properties = NO_SECURITY)
    @ContextConfiguration(classes = {Controller.class, Locks.class})
    class WebWithLocksAndAMock {

        @MockitoBean
        private Service service;

        @Test
        void controllerIsLockedAndTheMockIsNot(@Autowired WebTestClient client, @Autowired InMemoryLocks locks) {
            locks.reset();
            when(service.charge()).thenReturn(Mono.just("stubbed"));
            locks.makeBusy("service");
            get(client).expectBody(String.class).isEqualTo("stubbed");

            locks.makeBusy("controller");
            get(client).expectStatus().isEqualTo(409);
        }
    }

    @Nested
    @WebFluxTest(properties = {NO_SECURITY, "redislock.finish-methods-on-cancel=true"})
    @ContextConfiguration(classes = {Controller.class, Locks.class})
    class WebWithMethodsThatFinish {

        @MockitoBean
        private Service service;

        @Test
        void cancelledMethodKeepsItsLockUntilItEnds(@Autowired Controller controller, @Autowired WebTestClient client) {
            Sinks.One<String> charge = Sinks.one();
            when(service.charge()).thenReturn(charge.asMono());
            Disposable call = controller.charge().subscribe();
            Await.until("the charge begins", () -> charge.currentSubscriberCount() == 1);

            call.dispose();

            assertThat(charge.currentSubscriberCount()).isOne();
            get(client).expectStatus().isEqualTo(409);
            charge.tryEmitValue("receipt");
            get(client).expectBody(String.class).isEqualTo("receipt");
        }
    }

    @Nested
    @DataR2dbcTest
    @ContextConfiguration(classes = {Repositories.class, Service.class})
    class Data {

        @Test
        void annotationHasNoEffect(@Autowired Orders orders, @Autowired Service service) {
            assertThat(orders.charge().block(Await.PATIENCE)).isEqualTo("queried");
            assertThat(service.charge().block(Await.PATIENCE)).isEqualTo("real");
        }
    }

    @Nested
    @DataR2dbcTest(properties = {"redislock.in-memory=true", "redislock.wait-at-most=0s"})
    @ImportAutoConfiguration({RedisLockAutoConfiguration.class, AopAutoConfiguration.class})
    @ContextConfiguration(classes = {Repositories.class, ServiceWithAnInterface.class})
    class DataWithImportedLocks {

        @Test
        void annotationLocks(@Autowired Orders orders, @Autowired Service service, @Autowired InMemoryLocks locks) {
            locks.reset();
            assertThat(orders.charge().block(Await.PATIENCE)).isEqualTo("queried");

            locks.makeBusy("repository");
            locks.makeBusy("service");

            assertThat(List.of(orders.charge(), service.charge())).allSatisfy(call -> assertThat(call.toFuture())
                    .failsWithin(Await.PATIENCE).withThrowableThat()
                    .withCauseInstanceOf(LockNotAcquiredException.class));
        }
    }

    private static WebTestClient.ResponseSpec get(WebTestClient client) {
        return client.mutate().responseTimeout(Await.PATIENCE).build().get().uri("/charge").exchange();
    }

    static class Service {

        @Locked("'service'")
        public Mono<String> charge() {
            return Mono.just("real");
        }
    }

    interface Charging {

        Mono<String> charge();
    }

    static class ServiceWithAnInterface extends Service implements Charging {
    }

    @RestController
    static class Controller {

        private final Service service;

        Controller(Service service) {
            this.service = service;
        }

        @GetMapping("/charge")
        @Locked(value = "'controller'", waitAtMost = "0s")
        public Mono<String> charge() {
            return service.charge();
        }
    }

    @Configuration(proxyBeanMethods = false)
    static class Locks {

        @Bean
        InMemoryLocks locks() {
            return new InMemoryLocks();
        }
    }

    record Order(@Id Long id) {
    }

    interface Orders extends R2dbcRepository<Order, Long> {

        @Locked("'repository'")
        @Query("SELECT 'queried'")
        Mono<String> charge();
    }

    @Configuration(proxyBeanMethods = false)
    @EnableR2dbcRepositories(considerNestedRepositories = true,
            includeFilters = @Filter(type = FilterType.ASSIGNABLE_TYPE, classes = Orders.class))
    static class Repositories {
    }
}
