package io.redislock.reactor.kinds;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** An attempt that meets another writer proves that the mark is gone, unless the mark was renewed after it. */
class LateWriterMarkTest {

    private static final LockOptions OPTIONS = LockOptions.defaults().retry(3, Duration.ofHours(1));

    @Test
    void markThatIsRenewedDuringTheLastAttemptIsRemoved() {
        try (VirtualLocks on = new VirtualLocks()) {
            RedisLock reader = on.locksWith(OPTIONS.readLock()).acquire("key").block();
            CompletableFuture<RedisLock> writer =
                    on.locks.acquire("key", OPTIONS.waitAtMost(Duration.ofMillis(450))).toFuture();
            on.pass(Duration.ofMillis(440));
            reader.release().block();
            on.store.put("key", "another writer", OPTIONS.expiry());
            on.store.latency(Duration.ofMillis(100));

            on.pass(Duration.ofMillis(20)); // the last attempt has run, and its answer is on the way
            on.store.delete("key");
            on.pass(Duration.ofMillis(60)); // the mark is renewed every 500 ms
            assertThat(on.store.value("key")).contains(SharingMode.READERS.redisValuePrefix());
            on.pass(Duration.ofMillis(200));

            assertThat(writer).isCompletedWithValue(null);
            assertThat(on.store.value("key")).isEmpty();
        }
    }
}
