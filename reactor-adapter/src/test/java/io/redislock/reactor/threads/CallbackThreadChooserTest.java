package io.redislock.reactor.threads;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.callbacks.CallbackThreadChooser;
import io.redislock.reactor.internal.thread.Caller;
import io.redislock.reactor.internal.thread.InlineOrOffloadExecutor;
import io.redislock.reactor.internal.time.TimeSource;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Executor;
import org.junit.jupiter.api.Test;
import reactor.util.context.Context;

class CallbackThreadChooserTest {

    private final List<String> events = new ArrayList<>();

    /** Only signals are timed, so otherwise the event loop would not learn that the result's handler blocks. */
    @Test
    void aResultWhoseReportMustMoveIsStillDeliveredAsASignal() {
        InlineOrOffloadExecutor loopWithoutBudget = new InlineOrOffloadExecutor() {
            @Override
            public boolean tryRunOnCurrentThread(String key, Runnable code) {
                return false;
            }

            @Override
            public void deliver(String key, Runnable signal, Executor offload) {
                events.add("signal");
                signal.run();
            }
        };
        TimeSource time = (TimeSource) Proxy.newProxyInstance(getClass().getClassLoader(),
                new Class<?>[] {TimeSource.class}, (proxy, method, arguments) -> loopWithoutBudget);

        new CallbackThreadChooser(time, null, null, null).reportThenDeliver(LockKey.of("", "key"),
                Context.empty(), null, () -> Caller.NONE, () -> events.add("report"), () -> events.add("result"));

        assertThat(events).containsExactly("signal", "report", "result");
    }
}
