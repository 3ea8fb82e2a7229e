package io.redislock.spring.boot.setup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.verify;
import static org.mockito.Mockito.verifyNoInteractions;
import static org.mockito.Mockito.when;

import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.spring.boot.Locked;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration;
import org.springframework.boot.context.annotation.ImportCandidates;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.DeferredImportSelector;
import org.springframework.context.annotation.Import;
import org.springframework.core.type.AnnotationMetadata;
import org.springframework.test.context.bean.override.convention.TestBean;
import org.springframework.test.context.bean.override.mockito.MockitoBean;
import org.springframework.test.context.bean.override.mockito.MockitoSpyBean;
import org.springframework.test.util.AopTestUtils;
import reactor.core.publisher.Mono;

/** An application's tests can mock and spy on its locked beans. */
@SpringBootTest(webEnvironment = SpringBootTest.WebEnvironment.NONE)
class MocksTest {

    @Autowired
    private InMemoryLocks locks;
    @MockitoBean
    private Replaced replaced;
    @MockitoBean
    private Client client;
    @MockitoSpyBean
    private Spied spied;
    @TestBean
    private Faked faked;

    static Faked faked() {
        return new Faked() {
            @Override
            public Mono<String> charge() {
                return Mono.just("fake");
            }
        };
    }

    @BeforeEach
    void anotherOwnerHoldsTheKey() {
        locks.makeBusy("order");
    }

    @Test
    void mockitoBeanAnswersWithoutALock() {
        when(replaced.charge()).thenReturn(Mono.just("stubbed"));
        when(client.charge()).thenReturn(Mono.just("stubbed"));

        assertThat(replaced.charge().block(Await.PATIENCE)).isEqualTo("stubbed");
        assertThat(client.charge().block(Await.PATIENCE)).isEqualTo("stubbed");
    }

    @Test
    void testBeanAnswersWithoutALock() {
        assertThat(faked.charge().block(Await.PATIENCE)).isEqualTo("fake");
    }

    @Test
    void spyIsLocked() {
        Spied spy = AopTestUtils.getUltimateTargetObject(spied);
        assertBusy(spied.charge());
        verifyNoInteractions(spy);

        locks.makeFree("order");
        assertThat(spied.charge().block(Await.PATIENCE)).isEqualTo("real");
        verify(spy).charge();
    }

    @Test
    void mockFromABeanMethodIsLocked(@Autowired Declared ofAClass, @Autowired DeclaredClient ofAnInterface) {
        assertBusy(ofAClass.charge());
        assertBusy(ofAnInterface.charge());

        locks.makeFree("order");
        assertThat(ofAClass.charge().block(Await.PATIENCE)).isEqualTo("stubbed");
        assertThat(ofAnInterface.charge().block(Await.PATIENCE)).isEqualTo("stubbed");
    }

    private static void assertBusy(Mono<String> call) {
        assertThatExceptionOfType(LockNotAcquiredException.class).isThrownBy(() -> call.block(Await.PATIENCE));
    }

    abstract static class Service {

        @Locked("'order'")
        public Mono<String> charge() {
            return Mono.just("real");
        }
    }

    static class Replaced extends Service {
    }

    static class Faked extends Service {
    }

    static class Spied extends Service {
    }

    static class Declared extends Service {
    }

    interface Client {

        @Locked("'order'")
        Mono<String> charge();
    }

    interface DeclaredClient {

        @Locked("'order'")
        Mono<String> charge();
    }

    @Configuration(proxyBeanMethods = false)
    @Import({Replaced.class, Faked.class, Spied.class, AopAutoConfiguration.class, Starter.class})
    static class Application {

        @Bean
        InMemoryLocks locks() {
            return new InMemoryLocks(LockOptions.defaults().noWait());
        }

        @Bean
        Declared declared() {
            return when(mock(Declared.class).charge()).thenReturn(Mono.just("stubbed")).getMock();
        }

        @Bean
        DeclaredClient declaredClient() {
            return when(mock(DeclaredClient.class).charge()).thenReturn(Mono.just("stubbed")).getMock();
        }
    }

    /** The starter's auto-configuration, without that of the many other libraries on the class path. */
    static class Starter implements DeferredImportSelector {

        @Override
        public String[] selectImports(AnnotationMetadata importing) {
            return ImportCandidates.load(AutoConfiguration.class, null).getCandidates().stream()
                    .filter(name -> name.startsWith("io.redislock.")).toArray(String[]::new);
        }
    }
}
