package bank;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.aspectj.lang.JoinPoint;
import org.aspectj.lang.ProceedingJoinPoint;
import org.aspectj.lang.annotation.Around;
import org.aspectj.lang.annotation.Aspect;
import org.aspectj.lang.annotation.Before;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.slf4j.MDC;
import org.springframework.aop.aspectj.annotation.AnnotationAwareAspectJAutoProxyCreator;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.core.annotation.Order;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jms.config.DefaultJmsListenerContainerFactory;
import org.springframework.jms.config.SimpleJmsListenerEndpoint;
import org.springframework.jms.core.JmsTemplate;
import org.springframework.security.authentication.TestingAuthenticationToken;
import org.springframework.security.core.context.SecurityContextHolder;
import org.springframework.security.core.userdetails.User;
import org.springframework.security.provisioning.InMemoryUserDetailsManager;
import org.springframework.transaction.support.TransactionTemplate;
import redis.embedded.RedisServer;
import redis.embedded.ports.EphemeralPortProvider;

/** Each program runs under both locks, with open-in-view, which is Spring Boot's default. */
class SameAsReentrantLockTest {

    private static final RedisServer REDIS = new RedisServer(new EphemeralPortProvider().next());
    private static Instance bank;

    private final Accounts accounts = bank.bean(Accounts.class);
    private final TransactionTemplate transactions = bank.bean(TransactionTemplate.class);
    private final long id = bank.openAccount();

    @BeforeAll
    static void start() throws IOException {
        REDIS.start();
        // With the cache, JmsTemplate has another connection factory than a listener, and never joins its session.
        bank = new Instance(REDIS, "--spring.jms.cache.enabled=false");
    }

    @AfterAll
    static void stop() throws IOException {
        try {
            bank.close();
        } finally {
            REDIS.stop();
        }
    }

    @ParameterizedTest
    @EnumSource
    void changeToAnEntityThatTheControllerLoadedIsWritten(Guard guard) {
        bank.request(() -> {
            Account account = accounts.find(id);
            return guard.call(bank, id, () -> accounts.depositTo(account, 5));
        }).join();

        assertThat(bank.balance(id)).isEqualTo(5);
    }

    @ParameterizedTest
    @EnumSource
    void requestsThatHoldEveryConnectionNeedNoSecondOne(Guard guard) {
        List<Long> ids = Stream.generate(bank::openAccount).limit(3 * Tenants.POOL_SIZE).toList();
        var poolIsEmpty = new CountDownLatch(Tenants.POOL_SIZE);

        ids.stream().map(account -> bank.request(() -> {
            accounts.find(account);
            poolIsEmpty.countDown();
            assertThat(poolIsEmpty.await(1, TimeUnit.MINUTES)).isTrue();
            return guard.call(bank, account, () -> accounts.deposit(account, 5));
        })).toList().forEach(CompletableFuture::join);

        assertThat(ids).map(bank::balance).containsOnly(5L);
    }

    @ParameterizedTest
    @EnumSource
    void workWritesToTheDatabaseOfItsTenant(Guard guard) throws Exception {
        Tenants.asOtherTenant(() -> bank.bean(JdbcTemplate.class).update("INSERT INTO account VALUES (?, 0)", id));

        bank.request(() -> Tenants.asOtherTenant(() -> guard.call(bank, id, () -> accounts.deposit(id, 5)))).join();

        assertThat(bank.balance(id)).isZero();
        assertThat(Tenants.asOtherTenant(() -> bank.balance(id))).isEqualTo(5);
    }

    @ParameterizedTest
    @EnumSource
    void workChangesThePasswordOfTheCurrentUser(Guard guard) {
        var users = new InMemoryUserDetailsManager(User.withUsername("ada").password("old").build());

        bank.request(() -> {
            SecurityContextHolder.getContext().setAuthentication(new TestingAuthenticationToken("ada", "old"));
            try {
                return guard.call(bank, id, () -> {
                    users.changePassword("old", "new");
                    return null;
                });
            } finally {
                SecurityContextHolder.clearContext();
            }
        }).join();

        assertThat(users.loadUserByUsername("ada").getPassword()).isEqualTo("new");
    }

    @ParameterizedTest
    @EnumSource
    void workSeesTheMdc(Guard guard) {
        assertThat(bank.request(() -> {
            try (var entry = MDC.putCloseable("request", "42")) {
                return guard.call(bank, id, () -> MDC.get("request"));
            }
        }).join()).isEqualTo("42");
    }

    @ParameterizedTest
    @EnumSource
    void workSeesTheBeansOfItsRequest(Guard guard) {
        Visit visit = bank.bean(Visit.class);

        assertThat(bank.request(() -> List.of(visit.nextStep(), guard.call(bank, id, visit::nextStep))).join())
                .isEqualTo("[1, 2]");
    }

    @ParameterizedTest
    @EnumSource
    void workRollsBackWithItsCaller(Guard guard) {
        assertThat(bank.request(() -> transactions.execute(transaction -> {
            long balance = guard.call(bank, id, () -> accounts.deposit(id, 5));
            transaction.flush();
            transaction.setRollbackOnly();
            return balance;
        })).join()).isEqualTo("5");

        assertThat(bank.balance(id)).isZero();
    }

    @ParameterizedTest
    @EnumSource
    void messageFromAListenerThatRollsBackIsNotSent(Guard guard) {
        JmsTemplate jms = bank.bean(JmsTemplate.class);
        jms.setReceiveTimeout(Instance.PATIENCE.toMillis());
        var deliveries = new AtomicInteger();
        var endpoint = new SimpleJmsListenerEndpoint();
        endpoint.setDestination("orders");
        endpoint.setMessageListener(message -> {
            guard.call(bank, id, () -> {
                jms.convertAndSend("receipts", "delivery " + deliveries.incrementAndGet());
                return null;
            });
            if (deliveries.get() == 1) {
                throw new IllegalStateException("The first delivery rolls back");
            }
        });
        var container = bank.bean(DefaultJmsListenerContainerFactory.class).createListenerContainer(endpoint);
        container.afterPropertiesSet();
        container.start();
        try {
            jms.convertAndSend("orders", "order");

            assertThat(jms.receiveAndConvert("receipts")).isEqualTo("delivery 2");
        } finally {
            container.destroy();
        }
    }

    @ParameterizedTest
    @EnumSource
    void aspectThatLocksProceedsToTheNextAspect(Guard guard) {
        var audit = new Audit(new ArrayList<>());
        try (var context = new GenericApplicationContext()) {
            context.registerBean(AnnotationAwareAspectJAutoProxyCreator.class);
            context.registerBean(Locking.class, () -> new Locking(guard, id));
            context.registerBean(Audit.class, () -> audit);
            context.registerBean(Callable.class, () -> () -> accounts.deposit(id, 5));
            context.refresh();
            Callable<?> deposit = context.getBean(Callable.class);

            assertThat(bank.request(deposit).join()).isEqualTo("5");
        }
        assertThat(audit.methods()).containsExactly("call");
    }

    @ParameterizedTest
    @EnumSource
    void callerCatchesTheCheckedExceptionOfTheWork(Guard guard) {
        assertThat(bank.request(() -> {
            try {
                return guard.call(bank, id, () -> {
                    throw new IOException("disk full");
                });
            } catch (IOException failure) {
                return failure.getMessage();
            }
        }).join()).isEqualTo("disk full");
    }

    /** A {@code ReentrantLock} would let the other request in before the commit. */
    @Test
    void lockInsideATransactionLosesNoUpdate() {
        Guard guard = Guard.BLOCKING_LOCKS;
        List<CompletableFuture<String>> others = new CopyOnWriteArrayList<>();

        bank.request(() -> transactions.execute(transaction -> {
            guard.call(bank, id, () -> accounts.deposit(id, 5));
            others.add(bank.request(() -> guard.call(bank, id, () -> accounts.deposit(id, 100))));
            return others.get(0).copy().completeOnTimeout("still waiting", 300, TimeUnit.MILLISECONDS).join();
        })).join();
        others.get(0).join();

        assertThat(bank.balance(id)).isEqualTo(105);
    }

    @ParameterizedTest
    @EnumSource
    void readBeforeTheLockLosesAnUpdate(Guard guard) {
        bank.request(() -> {
            accounts.find(id);
            depositInAnotherRequest(guard);
            return guard.call(bank, id, () -> accounts.deposit(id, 5));
        }).join();

        assertThat(bank.balance(id)).isEqualTo(5);
    }

    private String depositInAnotherRequest(Guard guard) {
        return bank.request(() -> guard.call(bank, id, () -> accounts.deposit(id, 100))).join();
    }

    @Aspect
    @Order(1)
    record Locking(Guard guard, long account) {

        @Around("execution(* call())")
        Object lock(ProceedingJoinPoint call) throws Throwable {
            return guard.call(bank, account, call::proceed);
        }
    }

    @Aspect
    @Order(2)
    record Audit(List<String> methods) {

        @Before("execution(* call())")
        void note(JoinPoint call) {
            methods.add(call.getSignature().getName());
        }
    }
}
