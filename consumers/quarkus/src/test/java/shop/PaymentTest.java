package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shop.Shop.assertAnswer;

import java.io.IOException;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class PaymentTest {

    @RegisterExtension
    static final Shop SHOP = new Shop();

    private final String order = UUID.randomUUID().toString();

    /** Each payment keeps a connection while it waits for the bank, so they all get there only if none has leaked. */
    @AfterEach
    void everyConnectionIsBackInThePool() throws IOException {
        SHOP.bank.replyToAll();
        var payments = Stream.generate(() -> SHOP.postAndHold(UUID.randomUUID().toString(), "payment"))
                .limit(Shop.POOL_SIZE).toList();
        SHOP.bank.replyToAll();
        payments.forEach(payment -> assertAnswer(200, false, payment.join()));
        assertAnswer(200, false, SHOP.getUnlocked().join());
        assertFalse(SHOP.log().matches("(?s).*HR00006[89].*"), "Hibernate Reactive was used on a foreign thread");
    }

    @ParameterizedTest
    @ValueSource(strings = {"payment", "with-session", "then-query"})
    void moreRequestsThanConnectionsChargeOneOrderOnce(String endpoint) throws IOException {
        SHOP.burst(i -> order, endpoint).forEach(response -> assertAnswer(200, false, response));

        assertEquals(1, SHOP.bank.charges(order));
        assertEquals("ada", SHOP.payerOf(order));
    }

    @ParameterizedTest
    @ValueSource(strings = {"payment", "with-session", "then-query"})
    void moreOrdersThanConnectionsAreAllPaid(String endpoint) {
        SHOP.burst(i -> order + i, endpoint).forEach(response -> assertAnswer(200, false, response));
    }

    @ParameterizedTest
    @ValueSource(strings = {"payment", "with-session", "then-query"})
    void aBusyLockInvitesARetry(String endpoint) {
        String busy = order + "-no-wait";
        var holder = SHOP.postAndHold(busy, endpoint);

        SHOP.burst(i -> busy, endpoint).forEach(response -> assertAnswer(409, true, response));

        SHOP.bank.reply(busy);
        assertAnswer(200, false, holder.join());
        assertEquals(1, SHOP.bank.charges(busy));
    }

    @Test
    void aBusyLockInsideTheWorkInvitesNoRetry() throws IOException {
        String nested = order + "-no-wait";
        SHOP.redis.set("stock:" + nested, "another owner");

        assertAnswer(500, false, SHOP.post(nested, "nested").join());

        assertEquals(1, SHOP.bank.charges(nested));
        Shop.awaitThat("the busy lock is logged", () -> SHOP.log().contains("stock:" + nested));
    }

    @ParameterizedTest
    @ValueSource(strings = {"write-first", "write-first-with-session"})
    void aLostLockRollsBackAndInvitesNoRetry(String endpoint) throws IOException {
        var response = SHOP.postAndHold(order, endpoint);
        assertTrue(SHOP.hasUncommittedWrite());

        assertEquals(1, SHOP.redis.del("order:" + order));

        assertAnswer(500, false, response.join());
        assertEquals("The payment may have been made", response.join().body());
        SHOP.bank.reply(order);
        Shop.awaitThat("the transaction ends", () -> !SHOP.hasUncommittedWrite());
        assertEquals("", SHOP.payerOf(order));
    }

    @ParameterizedTest
    @ValueSource(strings = {"payment", "with-session", "then-query", "cancellable"})
    void aClientThatDisconnectsAndRetriesIsChargedOnce(String endpoint) throws IOException {
        SHOP.postAndDisconnect(order, endpoint);
        var retry = SHOP.post(order, endpoint);
        assertAnswer(200, false, SHOP.getUnlocked().join());

        SHOP.bank.reply(order);

        assertAnswer(200, false, retry.join());
        assertEquals(1, SHOP.bank.charges(order));
        assertEquals("ada", SHOP.payerOf(order));
    }
}
