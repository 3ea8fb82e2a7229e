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
import java.util.Base64;
import org.junit.jupiter.api.Test;

/** A remote caller must not take a nested lock's error for a sign that no work has begun. */
class SerializedWorkErrorTest {

    /** A busy lock "k", as release 3c98196d serializes it. */
    private static final String RELEASED_FORM = """
            rO0ABXNyACVpby5yZWRpc2xvY2suTG9ja05vdEFjcXVpcmVkRXhjZXB0aW9uAAAAAAAAAAECAARKAAhhdHRlbXB0c0wAC2hlbGRIZXJl
            Rm9ydAAUTGphdmEvdGltZS9EdXJhdGlvbjtMAA9ob2xkZXJSZW1haW5pbmdxAH4AAUwABndhaXRlZHEAfgABeHIAH2lvLnJlZGlzbG9j
            ay5SZWRpc0xvY2tFeGNlcHRpb24AAAAAAAAAAQIAAUwAA2tleXQAEkxqYXZhL2xhbmcvU3RyaW5nO3hyABpqYXZhLmxhbmcuUnVudGlt
            ZUV4Y2VwdGlvbp5fBkcKNIPlAgAAeHIAE2phdmEubGFuZy5FeGNlcHRpb27Q/R8+GjscxAIAAHhyABNqYXZhLmxhbmcuVGhyb3dhYmxl
            1cY1Jzl3uMsDAARMAAVjYXVzZXQAFUxqYXZhL2xhbmcvVGhyb3dhYmxlO0wADWRldGFpbE1lc3NhZ2VxAH4AA1sACnN0YWNrVHJhY2V0
            AB5bTGphdmEvbGFuZy9TdGFja1RyYWNlRWxlbWVudDtMABRzdXBwcmVzc2VkRXhjZXB0aW9uc3QAEExqYXZhL3V0aWwvTGlzdDt4cHB0
            AD1UaGUgbG9jayAiayIgd2FzIG5vdCBhY3F1aXJlZDogYnVzeSB0aHJvdWdoIDEgYXR0ZW1wdCBpbiAwIG1zdXIAHltMamF2YS5sYW5n
            LlN0YWNrVHJhY2VFbGVtZW50OwJGKjw8/SI5AgAAeHAAAAABc3IAG2phdmEubGFuZy5TdGFja1RyYWNlRWxlbWVudGEJxZomNt2FAgAI
            QgAGZm9ybWF0SQAKbGluZU51bWJlckwAD2NsYXNzTG9hZGVyTmFtZXEAfgADTAAOZGVjbGFyaW5nQ2xhc3NxAH4AA0wACGZpbGVOYW1l
            cQB+AANMAAptZXRob2ROYW1lcQB+AANMAAptb2R1bGVOYW1lcQB+AANMAA1tb2R1bGVWZXJzaW9ucQB+AAN4cACAAAAAcHQAAHBxAH4A
            EHBwc3IAH2phdmEudXRpbC5Db2xsZWN0aW9ucyRFbXB0eUxpc3R6uBe0PKee3gIAAHhweHQAAWsAAAAAAAAAAXBwc3IADWphdmEudGlt
            ZS5TZXKVXYS6GyJIsgwAAHhwdw0BAAAAAAAAAAAAAAAAeA==
            """;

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

    @Test
    void releasedFormStillLoads() throws Exception {
        assertThat(read(Base64.getMimeDecoder().decode(RELEASED_FORM))).matches(busy())
                .hasFieldOrPropertyWithValue("key", "k");
    }

    private static Throwable copy(Throwable original) throws Exception {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (ObjectOutputStream out = new ObjectOutputStream(bytes)) {
            out.writeObject(original);
        }
        return read(bytes.toByteArray());
    }

    private static Throwable read(byte[] bytes) throws Exception {
        try (ObjectInputStream in = new ObjectInputStream(new ByteArrayInputStream(bytes))) {
            return (Throwable) in.readObject();
        }
    }
}
