package io.redislock.benchmarks.load;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Function;

/** Several other processes that do the same at the same time. */
public final class Contenders implements AutoCloseable {

    private final List<ContenderProcess> processes = new ArrayList<>();

    private Contenders() {}

    public static Contenders start(int count, String redis, String heap) {
        Contenders started = new Contenders();
        boolean complete = false;
        try {
            for (int i = 0; i < count; i++) {
                started.processes.add(ContenderProcess.start(redis, heap));
            }
            complete = true;
            return started;
        } finally {
            if (!complete) {
                started.close();
            }
        }
    }

    /** Gives all an order, then collects what they answer. */
    public <T> List<T> all(Consumer<ContenderProcess> order, Function<ContenderProcess, T> answer) {
        processes.forEach(order);
        return processes.stream().map(answer).toList();
    }

    @Override
    public void close() {
        processes.forEach(ContenderProcess::close);
    }
}
