package bank;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.redislock.LockLostException;
import io.redislock.reactor.BlockingLocks;
import io.redislock.reactor.LockCallable;
import io.redislock.reactor.ReactiveRedisLocks;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.hibernate.LazyInitializationException;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.transaction.support.TransactionTemplate;
import redis.embedded.RedisServer;
import redis.embedded.ports.EphemeralPortProvider;

/** The recipes with the advised setting, on instances that share a Redis and a database. */
class TwoInstancesTest {

    private static final String ADVISED = "--spring.jpa.open-in-view=false";
    private static final int DEPOSITS = 100;
    private static final RedisServer REDIS = new RedisServer(new EphemeralPortProvider().next());
    private static Instance first;
    private static Instance second;

    private final Accounts accounts = first.bean(Accounts.class);
    private final long id = first.openAccount();

    @BeforeAll
    static void start() throws IOException {
        REDIS.start();
        first = new Instance(REDIS, ADVISED);
        second = new Instance(REDIS, ADVISED);
    }

    @AfterAll
    static void stop() throws IOException {
        try {
            first.close();
            second.close();
        } finally {
            REDIS.stop();
        }
    }

    @Test
    void concurrentDepositsKeepTheBalanceExact() {
        var responses = IntStream.range(0, DEPOSITS)
                .mapToObj(n -> (n % 2 == 0 ? first : second).post("/accounts/" + id + "/deposits/1")).toList();

        assertThat(responses).map(CompletableFuture::join).doesNotHaveDuplicates();
        assertThat(first.balance(id)).isEqualTo(DEPOSITS);
    }

    @Test
    void onlyOneInstanceRunsTheJob() {
        first.bean(InterestJob.class).addInterest();
        second.bean(InterestJob.class).addInterest();

        assertThat(first.balance(id)).isOne();
        // An instance whose scheduler is busy triggers late.
        assertThat(second.bean(ReactiveRedisLocks.class).inspect("interest").block().holders().get(0).remaining())
                .hasValueSatisfying(left -> assertThat(left).isGreaterThan(Duration.ofHours(11)));
    }

    @ParameterizedTest(name = "on the calling thread: {0}, ends at the interrupt: {1}")
    @CsvSource({"true, false", "true, true", "false, false", "false, true"})
    void transactionOfALostLockLeavesTheNextHoldersDeposit(boolean onCallingThread, boolean interruptible) {
        ReactiveRedisLocks locks = first.bean(ReactiveRedisLocks.class);
        ReactiveRedisLocks others = second.bean(ReactiveRedisLocks.class);
        var ended = new CompletableFuture<Void>();
        LockCallable<Long> work = lock -> {
            try {
                return accounts.depositAndCall(id, 1, () -> {
                    // Like a socket, join() ignores the interrupt.
                    others.release(lock.key(), lock.value()).then(lock.lost()).toFuture()
                            .thenComposeAsync(loss -> second.post("/accounts/" + id + "/deposits/100")).join();
                    return interruptible && new CountDownLatch(1).await(1, TimeUnit.MINUTES);
                });
            } finally {
                ended.complete(null);
            }
        };

        assertThatThrownBy(onCallingThread ? () -> BlockingLocks.of(locks).withLock("account:" + id, work::call)
                : () -> locks.withLockCallable("account:" + id, work).block()).isInstanceOf(LockLostException.class);

        assertThat(ended).succeedsWithin(Instance.PATIENCE);
        assertThat(first.balance(id)).isEqualTo(100);
    }

    @Test
    void asyncListenersSaveAllTheirWrites() {
        IntStream.range(0, 40).mapToObj(n -> n % 2 == 0 ? first : second).map(bank -> bank.request(() ->
                bank.bean(TransactionTemplate.class).execute(status -> {
                    bank.publish(new Bonuses.Earned(id));
                    return "published";
                }))).toList().forEach(CompletableFuture::join);

        await().atMost(Instance.PATIENCE).until(() -> first.balance(id) == 40);
    }

    @ParameterizedTest
    @EnumSource
    void readBeforeTheLockLosesNoUpdate(Guard guard) {
        first.request(() -> {
            accounts.find(id);
            second.post("/accounts/" + id + "/deposits/100").join();
            return guard.call(first, id, () -> accounts.deposit(id, 5));
        }).join();

        assertThat(first.balance(id)).isEqualTo(105);
    }

    @ParameterizedTest
    @EnumSource
    void entityFromAnEarlierTransactionIsNeitherSavedNorLoadedLazily(Guard guard) {
        first.request(() -> {
            assertThatThrownBy(accounts.findLazily(id)::balance).isInstanceOf(LazyInitializationException.class);
            Account account = accounts.find(id);
            return guard.call(first, id, () -> accounts.depositTo(account, 5));
        }).join();

        assertThat(first.balance(id)).isZero();
    }
}
