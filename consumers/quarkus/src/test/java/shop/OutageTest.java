package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static shop.Shop.assertAnswer;

import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Has a service of its own, because the locks go on refusing calls for a moment after an outage. */
class OutageTest {

    @RegisterExtension
    static final Shop SHOP = new Shop();

    @ParameterizedTest
    @ValueSource(strings = {"payment", "with-session", "then-query"})
    void anUnavailableLockInvitesARetry(String endpoint) {
        SHOP.redis.configSet("min-replicas-to-write", "1");

        SHOP.burst(i -> "short-timeout", endpoint).forEach(response -> assertAnswer(503, true, response));

        assertEquals(0, SHOP.bank.charges("short-timeout"));
        assertAnswer(200, false, SHOP.getUnlocked().join());
    }
}
