package bank;

import io.redislock.reactor.BlockingLocks;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.ReentrantLock;

/** The locks under which a program must behave alike. */
enum Guard {

    REENTRANT_LOCK {
        private final Map<Long, ReentrantLock> locks = new ConcurrentHashMap<>();

        @Override
        <T, E extends Throwable> T call(Instance bank, long account, Work<T, E> work) throws E {
            ReentrantLock lock = locks.computeIfAbsent(account, id -> new ReentrantLock());
            lock.lock();
            try {
                return work.call();
            } finally {
                lock.unlock();
            }
        }
    },

    BLOCKING_LOCKS {
        @Override
        <T, E extends Throwable> T call(Instance bank, long account, Work<T, E> work) throws E {
            return bank.bean(BlockingLocks.class).withLock("account:" + account, lock -> work.call());
        }
    };

    interface Work<T, E extends Throwable> {
        T call() throws E;
    }

    abstract <T, E extends Throwable> T call(Instance bank, long account, Work<T, E> work) throws E;
}
