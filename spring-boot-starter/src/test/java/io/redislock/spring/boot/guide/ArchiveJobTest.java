package io.redislock.spring.boot.guide;

import static org.mockito.Mockito.CALLS_REAL_METHODS;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.mockStatic;
import static org.mockito.Mockito.verify;

import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.time.LocalDate;
import java.time.ZoneOffset;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.mockito.MockedStatic;
import reactor.core.publisher.Mono;

class ArchiveJobTest {

    @Test
    void eachRunHasItsOwnDateAlthoughSpringCallsTheMethodOnce() {
        InMemoryLocks locks = new InMemoryLocks();
        Jobs.Tasks tasks = mock(Jobs.Tasks.class);
        Mono<Integer> job = new Jobs(locks, tasks).archive();

        for (LocalDate day : List.of(LocalDate.of(2030, 1, 1), LocalDate.of(2030, 1, 2))) {
            try (MockedStatic<LocalDate> calendar = mockStatic(LocalDate.class, CALLS_REAL_METHODS)) {
                calendar.when(() -> LocalDate.now(ZoneOffset.UTC)).thenReturn(day);
                job.block(Await.PATIENCE);
            }

            verify(tasks).archiveWithJdbc(day);
            locks.reset(); // The minimum hold passes.
        }
    }
}
