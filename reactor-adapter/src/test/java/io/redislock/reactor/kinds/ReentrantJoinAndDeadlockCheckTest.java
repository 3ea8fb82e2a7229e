package io.redislock.reactor.kinds;

import io.redislock.LockOptions;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.composed.ReentrantJoinAndDeadlockCheck;
import io.redislock.reactor.internal.work.UndecoratedGrantedLock;
import io.redislock.reactor.internal.work.WorkScope;
import io.redislock.reactor.support.VirtualLocks;
import java.lang.ref.Reference;
import java.lang.reflect.Proxy;
import org.junit.jupiter.api.Test;
import reactor.util.context.Context;

import static org.assertj.core.api.Assertions.assertThat;

class ReentrantJoinAndDeadlockCheckTest {

    @Test
    void leaseThatIsReleasedAfterItWasFoundHeldIsNotJoined() {
        try (VirtualLocks virtual = new VirtualLocks()) {
            RedisLock outer = virtual.locks.acquire("key").block();
            UndecoratedGrantedLock ending = (UndecoratedGrantedLock) Proxy.newProxyInstance(getClass().getClassLoader(),
                    new Class<?>[] {UndecoratedGrantedLock.class}, (proxy, method, arguments) -> {
                        if (method.getName().equals("join")) {
                            outer.release().subscribe();
                        }
                        return method.invoke(outer, arguments);
                    });
            WorkScope enclosing = new WorkScope(Context.empty());
            enclosing.addGrant(ending, null);
            ReentrantJoinAndDeadlockCheck call = new ReentrantJoinAndDeadlockCheck(ending.issuer(), ending.lockKey(),
                    LockOptions.defaults().reentrant());

            assertThat(call.joinEnclosingLease(enclosing, Context.empty())).isNull();
            assertThat(virtual.store.value("key")).isEmpty();
            Reference.reachabilityFence(ending); // a scope refers to its grants weakly
        }
    }
}
