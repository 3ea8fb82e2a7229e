package io.redislock.examples.webflux;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;

import io.redislock.examples.webflux.Replica.Answer;
import io.redislock.testsupport.RedisServer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** What becomes of a short lease while its work runs. */
@Tag("slow")
class LeaseTest {

    /** Renewed in time also when the machine stands still for 3 s. */
    private static final Duration EXPIRY = Duration.ofSeconds(6);

    private static final RedisServer REDIS = RedisServer.start();
    private static final GatedPayments PAYMENTS = new GatedPayments();
    private static final Replica REPLICA =
            Replica.start("A", REDIS, PAYMENTS, "--orders.expiry=" + EXPIRY.toSeconds() + "s", Replica.PATIENT);

    @AfterAll
    static void end() {
        REPLICA.close();
        REDIS.close();
    }

    @Test
    void workThatTakesLongerThanTheExpiryKeepsItsLock() {
        CompletableFuture<Answer> request = REPLICA.process("1");
        GatedPayments.Charge charge = PAYMENTS.await("1", 1);
        String value = REPLICA.valueInRedis("1");
        long start = System.nanoTime();

        Await.until("the first lease is over", () -> System.nanoTime() - start > EXPIRY.toNanos());

        assertThat(REPLICA.valueInRedis("1")).isNotNull().isEqualTo(value);
        charge.end();
        assertThat(request.join().status()).isEqualTo(200);
        assertThat(REPLICA.valueInRedis("1")).isNull();
    }

    @Test
    void aLockThatIsDeletedWhileTheWorkRunsIsAnErrorThatSaysSo() {
        CompletableFuture<Answer> request = REPLICA.process("2");
        GatedPayments.Charge charge = PAYMENTS.await("2", 1);

        REPLICA.deleteInRedis("2");

        assertLost(request.join(), "DELETED");
        assertThat(charge.isCancelled()).isTrue();
    }

    @Test
    void aLockThatRunsOutWhileTheWorkRunsIsAnErrorThatSaysSo() {
        CompletableFuture<Answer> request = REPLICA.process("3");
        GatedPayments.Charge charge = PAYMENTS.await("3", 1);

        REDIS.pause(); // so that it cannot be renewed
        try {
            assertLost(request.join(), "EXPIRED");
            assertThat(charge.isCancelled()).isTrue();
        } finally {
            REDIS.resume();
        }
    }

    private static void assertLost(Answer answer, String reason) {
        assertThat(answer.status()).isEqualTo(500);
        assertThat(answer.headers().getContentType()).hasToString("application/problem+json");
        assertThat(answer.headers().getFirst("Retry-After")).isNull();
        assertThat(answer.body())
                .containsEntry("type", "urn:redislock:lost")
                .containsEntry("reason", reason);
    }
}
