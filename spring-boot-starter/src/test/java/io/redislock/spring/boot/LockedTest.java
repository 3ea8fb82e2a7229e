package io.redislock.spring.boot;

import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;

import io.r2dbc.h2.H2ConnectionFactory;
import io.redislock.LockListener;
import io.redislock.LockNotAcquiredException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import org.junit.jupiter.api.Test;
import org.springframework.aop.interceptor.ExposeInvocationInterceptor;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.data.redis.core.ReactiveStringRedisTemplate;
import org.springframework.r2dbc.connection.R2dbcTransactionManager;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.test.web.reactive.server.WebTestClient;
import org.springframework.transaction.TransactionExecution;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

/** Methods that run under a lock because their annotation says so. */
class LockedTest {

    private final String prefix = "locked:" + UUID.randomUUID() + ":";
    private final ApplicationContextRunner runner = Contexts.on(RedisServer.shared())
            .withPropertyValues("redislock.key-prefix=" + prefix, "wait=0s");

    @Test
    void lockIsHeldWhileTheResultIsSubscribedTo() {
        runner.withBean(Orders.class).run(context -> {
            Orders orders = context.getBean(Orders.class);
            ReactiveStringRedisTemplate redis = context.getBean(ReactiveStringRedisTemplate.class);

            Mono<Boolean> one = orders.isLocked("1");
            Flux<Boolean> many = orders.areLocked(new Order("2"));
            assertThat(orders.calls()).as("calls before a subscription").isZero();

            assertThat(one.block(Await.PATIENCE)).isTrue();
            assertThat(one.block(Await.PATIENCE)).as("the second subscription").isTrue();
            assertThat(many.collectList().block(Await.PATIENCE)).containsExactly(true, true);
            assertThat(orders.calls()).isEqualTo(3);
            assertThat(redis.keys(prefix + "*").collectList().block(Await.PATIENCE)).isEmpty();
        });
    }

    @Test
    void controllerAnswersUnderTheLock() {
        runner.withBean(Orders.class).run(context ->
                WebTestClient.bindToController(context.getBean(Orders.class)).build().get().uri("/orders/1").exchange()
                        .expectBody(String.class).isEqualTo("true"));
    }

    @Test
    void busyLockFailsOrIsSkippedButOneInsideTheWorkAlwaysFails() {
        runner.withBean(Orders.class).run(context -> {
            Orders orders = context.getBean(Orders.class);
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);

            assertThat(locks.withLock("order:1", lock -> orders.skipped("1")).block(Await.PATIENCE)).isNull();
            assertThatThrownBy(() -> locks.withLock("order:1", lock -> orders.isLocked("1")).block(Await.PATIENCE))
                    .isInstanceOf(LockNotAcquiredException.class);
            assertThatThrownBy(() -> orders.skipped("1").block(Await.PATIENCE))
                    .isInstanceOf(LockNotAcquiredException.class);
        });
    }

    @Test
    void transactionBeginsAndEndsUnderTheLockInEachSubscription() {
        runner.withUserConfiguration(Transactions.class).run(context -> {
            Transactions transactions = context.getBean(Transactions.class);

            context.getBean(Transactions.Rows.class).insert().repeat(1).blockLast(Await.PATIENCE);

            List<String> once = List.of("locked", "begun", "insert", "committed", "released");
            assertThat(transactions.events).containsExactlyElementsOf(Flux.concat(Flux.fromIterable(once),
                    Flux.fromIterable(once)).toIterable());
        });
    }

    @Test
    void scheduledJobRunsOnceInItsTime() {
        runner.withUserConfiguration(Jobs.class).run(context -> {
            Jobs jobs = context.getBean(Jobs.class);

            await().atMost(Await.PATIENCE).until(() -> jobs.skipped.get() >= 3);

            assertThat(jobs.runs).hasValue(1);
            assertThat(context.getBean(ReactiveStringRedisTemplate.class).getExpire(prefix + "job").block(Await.PATIENCE))
                    .isBetween(Duration.ofMinutes(30), Duration.ofHours(1));
        });
    }

    @Test
    void codeOfThePageWorks() {
        AtomicInteger charged = new AtomicInteger();
        runner.withBean(Bank.class, () -> order -> Mono.fromSupplier(() -> order + ": " + charged.incrementAndGet()))
                .withBean(LockedPayments.class).run(context -> {
                    LockedPayments payments = context.getBean(LockedPayments.class);

                    assertThat(payments.charge("123").block(Await.PATIENCE)).isEqualTo("123: 1");
                    assertThat(payments.token("123").block(Await.PATIENCE))
                            .isLessThan(payments.token("123").block(Await.PATIENCE));
                });
    }

    record Order(String id) {
    }

    @RestController
    static class Orders {

        private final AtomicInteger calls = new AtomicInteger();
        private final ReactiveRedisLocks locks;

        Orders(ReactiveRedisLocks locks) {
            this.locks = locks;
        }

        int calls() {
            return calls.get();
        }

        @GetMapping("/orders/{id}")
        @Locked(value = "'order:' + #id", waitAtMost = "${wait}")
        Mono<Boolean> isLocked(@PathVariable String id) {
            calls.incrementAndGet();
            ExposeInvocationInterceptor.currentInvocation(); // throws if advice could not find it on this thread
            return locks.query("order:" + id).hasElement();
        }

        @Locked("'order:' + #order.id")
        Flux<Boolean> areLocked(Order order) {
            calls.incrementAndGet();
            return locks.query("order:" + order.id()).hasElement().repeat(1);
        }

        /** Wants its own lock once more. */
        @Locked(value = "'order:' + #id", skipIfBusy = true)
        Mono<String> skipped(String id) {
            return locks.withLock("order:" + id, locks.defaults().noWait(), lock -> Mono.just("never"));
        }
    }

    @Configuration(proxyBeanMethods = false)
    @EnableTransactionManagement
    static class Transactions {

        private final List<String> events = new CopyOnWriteArrayList<>();

        @Bean
        R2dbcTransactionManager transactionManager() {
            R2dbcTransactionManager manager = new R2dbcTransactionManager(H2ConnectionFactory.inMemory("locked"));
            manager.addListener(new TransactionExecutionListener() {
                @Override
                public void afterBegin(TransactionExecution transaction, Throwable failure) {
                    events.add("begun");
                }

                @Override
                public void afterCommit(TransactionExecution transaction, Throwable failure) {
                    events.add("committed");
                }
            });
            return manager;
        }

        @Bean
        LockListener lockEvents() {
            return new LockListener() {
                @Override
                public void acquired(String name, String key, Duration waited, long attempts) {
                    events.add("locked");
                }

                @Override
                public void released(String name, String key, Duration heldFor) {
                    events.add("released");
                }
            };
        }

        @Bean
        Rows rows() {
            return new Rows(events);
        }

        static class Rows {

            private final List<String> events;

            Rows(List<String> events) {
                this.events = events;
            }

            @Transactional
            @Locked("'rows'")
            public Mono<Void> insert() {
                return Mono.fromRunnable(() -> events.add("insert"));
            }
        }
    }

    @Configuration(proxyBeanMethods = false)
    @EnableScheduling
    static class Jobs {

        private final AtomicInteger runs = new AtomicInteger();
        private final AtomicInteger skipped = new AtomicInteger();

        @Bean
        Job job() {
            return new Job(runs);
        }

        @Bean
        LockListener skips() {
            return new LockListener() {
                @Override
                public void notAcquired(String name, String key, Duration waited, long attempts) {
                    skipped.incrementAndGet();
                }
            };
        }

        static class Job {

            private final AtomicInteger runs;

            Job(AtomicInteger runs) {
                this.runs = runs;
            }

            @Scheduled(fixedRate = 20)
            @Locked(value = "'job'", skipIfBusy = true, atLeast = "1h", suppressWarnings = "skipped-runs")
            Mono<Void> run() {
                return Mono.fromRunnable(runs::incrementAndGet);
            }
        }
    }
}
