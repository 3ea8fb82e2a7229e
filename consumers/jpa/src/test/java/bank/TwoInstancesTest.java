package bank;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.hibernate.LazyInitializationException;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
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
