package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

class ShutdownTest {

    private static final int EXIT_AFTER_SIGTERM = 128 + 15;
    /** As in LocksLifecycle. */
    private static final Duration DELAY = Duration.ofSeconds(5);

    @RegisterExtension
    static final Shop SHOP = new Shop();

    @Test
    void workThatIsRunningAtSigtermFinishesAndCommits() throws IOException {
        var connected = SHOP.postAndHold("connected", "with-session");
        var takingAnotherLock = SHOP.postAndHold("nested", "nested");
        SHOP.postAndDisconnect("disconnected", "payment");

        long sigterm = System.nanoTime();
        SHOP.service.destroy();

        Shop.awaitThat("the locks refuse new work",
                () -> SHOP.post(UUID.randomUUID().toString(), "payment").join().statusCode() != 200);
        assertTrue(System.nanoTime() - sigterm >= DELAY.toNanos(), "payments are served during the delay");
        assertEquals(503, SHOP.post("late", "payment").join().statusCode());
        SHOP.bank.reply("connected");
        assertEquals(200, connected.join().statusCode());
        SHOP.bank.reply("nested");
        assertEquals(200, takingAnotherLock.join().statusCode());
        SHOP.bank.reply("disconnected");

        Shop.awaitThat("the service exits", () -> !SHOP.service.isAlive());
        assertEquals(EXIT_AFTER_SIGTERM, SHOP.service.exitValue());
        for (String order : List.of("connected", "disconnected", "nested")) {
            assertEquals("ada", SHOP.payerOf(order), order);
        }
        assertEquals(List.of(), SHOP.redis.keys("order:*"));
    }
}
