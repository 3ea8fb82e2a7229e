package io.redislock.reactor.support;

import io.redislock.reactor.RedisLock;
import java.lang.reflect.Proxy;
import org.jetbrains.lincheck.Lincheck;

/**
 * Runs a scenario under Lincheck, which switches its threads at shared accesses, in the same ways in every run.
 *
 * <p>A scenario must not use the library's shared threads, and so must not log. Lincheck only simulates monitors, which
 * then do not exclude a thread that began outside the scenario.
 */
public final class Interleavings {

    private static final int INVOCATIONS = Boolean.getBoolean("redislock.thorough") ? 2_000 : 300;

    private Interleavings() {
    }

    public static void explore(Runnable scenario) {
        scenario.run(); // initializes its classes, which is slow under Lincheck
        Lincheck.runConcurrentTest(INVOCATIONS, scenario);
    }

    /** Runs each on a thread of its own, and fails if one does. */
    public static void inParallel(Runnable... actors) {
        Thread[] threads = new Thread[actors.length];
        Throwable[] failure = new Throwable[1];
        for (int i = 0; i < actors.length; i++) {
            Runnable actor = actors[i];
            threads[i] = new Thread(() -> {
                try {
                    actor.run();
                } catch (RuntimeException | AssertionError thrown) {
                    failure[0] = thrown;
                }
            });
            threads[i].start();
        }
        try {
            for (Thread thread : threads) {
                thread.join();
            }
        } catch (InterruptedException interrupted) {
            throw new AssertionError(interrupted);
        }
        if (failure[0] != null) {
            throw new AssertionError(failure[0]);
        }
    }

    /** Not AssertJ, whose own accesses Lincheck would explore too. */
    public static void check(boolean fact, String expected) {
        if (!fact) {
            throw new AssertionError("Expected that " + expected);
        }
    }

    /** For scopes, which only keep their lock. */
    public static RedisLock unusedLock() {
        return (RedisLock) Proxy.newProxyInstance(RedisLock.class.getClassLoader(), new Class<?>[] {RedisLock.class},
                (lock, method, arguments) -> {
                    throw new UnsupportedOperationException(method.getName());
                });
    }
}
