package io.redislock.spring.boot.support;

import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.testsupport.Await;
import org.springframework.boot.test.system.CapturedOutput;

/** Reads the log once the library's thread has written what was queued. */
public final class FlushedLog {

    private FlushedLog() {
    }

    public static String read(CapturedOutput output) {
        TimeSource.SYSTEM.applicationCodeExecutor().awaitQueuedLogLines().block(Await.PATIENCE);
        return output.getAll();
    }
}
