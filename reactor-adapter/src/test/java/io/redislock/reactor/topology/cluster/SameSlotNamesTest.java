package io.redislock.reactor.topology.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.cluster.SlotHash;
import io.redislock.reactor.internal.lettuce.command.SameSlotNames;
import java.nio.charset.StandardCharsets;
import java.util.Random;
import org.junit.jupiter.api.Test;

class SameSlotNamesTest {

    @Test
    void nameGetsTheSlotOfAnyKey() {
        Random random = new Random(1);
        for (int round = 0; round < 20_000; round++) {
            StringBuilder letters = new StringBuilder();
            random.ints(random.nextInt(1, 12), 0, 8).forEach(i -> letters.append("{}ab:1é鍵".charAt(i)));
            String key = letters.toString();
            String name = "before:" + key + ":" + round;

            assertThat(slot(SameSlotNames.inSlotOf(name, key))).as(key).isEqualTo(slot(key));
            assertThat(slot(SameSlotNames.appendSlotSuffix(name, key))).as(key).isEqualTo(slot(key));
        }
    }

    @Test
    void namesAreThoseThatOtherReleasesUse() {
        assertThat(SameSlotNames.inSlotOf("{a}b:tail", "{a}b")).isEqualTo("{a}b:tail");
        assertThat(SameSlotNames.inSlotOf("orders:tail", "orders")).isEqualTo("orders:tail:NFEN");
    }

    private static int slot(String key) {
        return SlotHash.getSlot(key.getBytes(StandardCharsets.UTF_8));
    }
}
