package io.redislock.reactor.support;

import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.testsupport.Await;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;

/** What is logged from its creation until it is closed: the logger of these tests writes to standard error. */
public final class LoggedLines implements AutoCloseable {

    private final PrintStream before = System.err;
    private final ByteArrayOutputStream written = new ByteArrayOutputStream();

    public LoggedLines() {
        TimeSource.SYSTEM.applicationCodeExecutor().awaitQueuedLogLines().block(Await.PATIENCE);
        System.setErr(new PrintStream(written, true, StandardCharsets.UTF_8));
    }

    public List<String> naming(String key) {
        return with('"' + key + '"');
    }

    public List<String> with(String text) {
        TimeSource.SYSTEM.applicationCodeExecutor().awaitQueuedLogLines().block(Await.PATIENCE);
        return written.toString(StandardCharsets.UTF_8).lines().filter(line -> line.contains(text)).toList();
    }

    @Override
    public void close() {
        System.setErr(before);
    }
}
