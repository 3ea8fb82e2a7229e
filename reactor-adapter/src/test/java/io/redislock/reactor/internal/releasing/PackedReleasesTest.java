package io.redislock.reactor.internal.releasing;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.SharingMode;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Random;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class PackedReleasesTest {

    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3})
    void behavesLikeAQueueOfTheReleasesThemselves(long seed) {
        Random random = new Random(seed);
        PackedReleases packed = new PackedReleases();
        Deque<SentRelease> model = new ArrayDeque<>();

        for (int step = 0; step < 3000; step++) {
            if (model.isEmpty() || random.nextInt(3) > 0) {
                model.add(newRelease(random));
                packed.add(model.getLast());
            } else if (random.nextInt(200) > 0) {
                assertThat(packed.oldestPosition()).isEqualTo(model.getFirst().position);
                assertThat(packed.dropOldest()).isEqualTo(model.removeFirst().estimatedBytes());
            } else {
                model.getLast().valueKnown.set(true);
                assertThat(packed.hasObsolete(-1)).isTrue();
                packed.unpack(release -> assertThat(release).usingRecursiveComparison().isEqualTo(model.removeFirst()));
            }
            long now = random.nextInt(2000);
            assertThat(packed.hasObsolete(now)).isEqualTo(model.stream().anyMatch(release -> release.isObsolete(now)));
            assertThat(packed.isEmpty()).isEqualTo(model.isEmpty());
        }
    }

    private static SentRelease newRelease(Random random) {
        LockOptions options = LockOptions.defaults().permits(1 + random.nextInt(3));
        String name = "€".repeat(random.nextInt(2) * random.nextInt(1000)) + random.nextInt();
        LockKey key = LockKey.of("shop:".repeat(random.nextInt(2)), name).with(SharingMode.of(options));
        SentRelease release = new SentRelease(key, Long.toHexString(random.nextLong()), new AtomicBoolean(),
                random.nextLong(), random.nextInt(100_000));
        release.position = random.nextLong();
        return release;
    }
}
