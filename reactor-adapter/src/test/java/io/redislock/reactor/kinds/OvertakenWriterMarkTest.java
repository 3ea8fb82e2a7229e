package io.redislock.reactor.kinds;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.StoreLocks;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.support.VirtualLocks;
import io.redislock.test.internal.ReactorClock;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

/**
 * The thread that renews a writer's mark stands still just before it sends the command, and the writer leaves on
 * another thread meanwhile. The mark must not bar readers afterwards.
 */
class OvertakenWriterMarkTest {

    private static final String KEY = "key";
    private static final LockOptions WRITE = LockOptions.defaults().waitAtMost(Duration.ofMinutes(1));
    private static final LockOptions READ = LockOptions.defaults().readLock().noWait();

    private final VirtualLocks virtual = new VirtualLocks();
    private final ReactiveRedisLocks locks = StoreLocks.on(storeThatPausesBeforeMarking(), new ReactorClock(), WRITE);
    private Runnable duringThePause = () -> { };
    private RedisLock reader;
    private CompletableFuture<Void> writer;

    private LockStore storeThatPausesBeforeMarking() {
        return (LockStore) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {LockStore.class},
                (proxy, method, arguments) -> {
                    if (method.getName().equals("take")) {
                        duringThePause.run();
                    }
                    return method.invoke(virtual.store, arguments);
                });
    }

    @BeforeEach
    void writerWaitsForAReader() {
        virtual.store.watching(true);
        reader = locks.acquire(KEY, READ).block();
        writer = locks.withLock(KEY, lock -> Mono.<Void>empty()).toFuture();
        assertThat(isReaderAdmitted()).isFalse();
    }

    @AfterEach
    void close() {
        reader.release().subscribe();
        locks.close().subscribe();
        virtual.close();
    }

    @Test
    void cancelledWriterBarsNoReader() {
        renewTheMarkAfter(() -> writer.cancel(false));

        assertThat(writer).isCancelled();
        assertThat(isReaderAdmitted()).isTrue();
    }

    @Test
    void writerThatHasHadTheLockBarsNoReader() {
        renewTheMarkAfter(() -> reader.release().subscribe());

        assertThat(writer).isCompleted();
        assertThat(isReaderAdmitted()).isTrue();
    }

    @Test
    void writerThatStillWaitsBarsReaders() {
        renewTheMarkAfter(() -> { });

        assertThat(writer).isNotDone();
        assertThat(isReaderAdmitted()).isFalse();
    }

    private void renewTheMarkAfter(Runnable otherThread) {
        duringThePause = otherThread;
        virtual.pass(Duration.ofMillis(500));
    }

    private boolean isReaderAdmitted() {
        return virtual.locks.acquire(KEY, READ).flatMap(RedisLock::release).blockOptional().isPresent();
    }
}
