package io.redislock;

import static io.redislock.RedisLockException.busy;
import static io.redislock.RedisLockException.unavailable;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.internal.lease.WorkErrorMarker;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.time.Duration;
import org.junit.jupiter.api.Test;

/** A remote caller must not take a nested lock's error for a sign that no work has begun. */
class SerializedWorkErrorTest {

    private final Throwable notAcquired = new LockNotAcquiredException("k", 1, Duration.ZERO, null, null);
    private final Throwable outage = new LockUnavailableException("k", "closed", null, false);

    @Test
    void copyOfAnErrorFromWorkMatchesNoFallback() throws Exception {
        WorkErrorMarker.markAsFromWork(notAcquired);
        WorkErrorMarker.markAsFromWork(outage);

        assertThat(busy()).rejects(copy(notAcquired), copy(copy(notAcquired)));
        assertThat(unavailable()).rejects(copy(new IllegalStateException(outage)).getCause());
    }

    @Test
    void copyOfAnErrorFromAcquiringStillMatches() throws Exception {
        assertThat(busy()).accepts(copy(notAcquired));
        assertThat(unavailable()).accepts(copy(outage));
    }

    private static Throwable copy(Throwable original) throws Exception {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (ObjectOutputStream out = new ObjectOutputStream(bytes)) {
            out.writeObject(original);
        }
        try (ObjectInputStream in = new ObjectInputStream(new ByteArrayInputStream(bytes.toByteArray()))) {
            return (Throwable) in.readObject();
        }
    }
}
