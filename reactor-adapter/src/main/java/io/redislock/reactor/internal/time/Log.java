package io.redislock.reactor.internal.time;

import org.jspecify.annotations.Nullable;
import reactor.util.Logger;
import reactor.util.Loggers;

/**
 * A logger for code that may run on the timer's thread. An appender belongs to the application and can block, on a full
 * pipe for instance, so another thread writes those lines.
 */
public final class Log {

    private final Logger logger;
    private final boolean alwaysDetached;

    private Log(Logger logger, boolean alwaysDetached) {
        this.logger = logger;
        this.alwaysDetached = alwaysDetached;
    }

    public static Log of(String name) {
        return new Log(Loggers.getLogger(name), false);
    }

    public static Log of(Class<?> type) {
        return of(type.getName());
    }

    /** For code that logs under a monitor which the timer needs: no line is written by the present thread. */
    public Log detached() {
        return new Log(logger, true);
    }

    public void warn(String message, Throwable cause) {
        write(() -> logger.warn(message, cause));
    }

    public void warn(String format, @Nullable Object... arguments) {
        write(() -> logger.warn(format, arguments));
    }

    public void info(String format, @Nullable Object... arguments) {
        write(() -> logger.info(format, arguments));
    }

    public void debug(String format, @Nullable Object... arguments) {
        if (logger.isDebugEnabled()) {
            write(() -> logger.debug(format, arguments));
        }
    }

    private void write(Runnable line) {
        if (alwaysDetached || LibraryThreads.INSTANCE.isTimer()) {
            LibraryThreads.INSTANCE.log(line);
        } else {
            line.run();
        }
    }
}
