package io.redislock.service;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Steady requests on a few keys. Each key has one request at a time, so none has a reason to find it busy. They go to
 * the instances in turn, so each depends on the other instance's release. Every response counts; none is retried.
 */
final class Customers implements AutoCloseable {

    static final int KEYS = 6;

    /** The responses by status, and the longest time in which one of the keys got no 200. */
    record Experience(Map<String, Long> responses, Duration longestPause) {
    }

    private static final long AFTER_A_FAILURE_MILLIS = 200;

    private final ScheduledExecutorService threads = Executors.newScheduledThreadPool(KEYS);

    /** This field and the following ones are guarded by this object's monitor. */
    private final Map<String, Long> responses = new TreeMap<>();
    private final Map<String, Long> unservedSince = new HashMap<>();
    private long longestPause;

    synchronized void arrive(List<Instance> instances) {
        for (int key = 0; key < KEYS; key++) {
            String path = "/stock/" + key;
            AtomicInteger turn = new AtomicInteger(key);
            unservedSince.put(path, System.nanoTime());
            threads.scheduleWithFixedDelay(
                    () -> request(instances.get(turn.getAndIncrement() % instances.size()), path), 0, 1, MILLISECONDS);
        }
    }

    private void request(Instance instance, String path) {
        String status = instance.send("POST", path)
                .handle((response, failure) -> failure == null ? response.substring(0, 3) : "none").join();
        count(path, status);
        if (!status.equals("200")) {
            Await.within(Duration.ofMillis(AFTER_A_FAILURE_MILLIS), threads::isShutdown);
        }
    }

    private synchronized void count(String path, String status) {
        responses.merge(status, 1L, Long::sum);
        if (status.equals("200")) {
            endPause(path);
        }
    }

    private void endPause(String path) {
        long now = System.nanoTime();
        longestPause = Math.max(longestPause, now - unservedSince.put(path, now));
    }

    /** Returns when each key has been served once more, or has paused for longer than any bound allows. */
    void awaitEachKey() {
        long start = System.nanoTime();
        Await.within(Await.PATIENCE, () -> allServedAfter(start));
    }

    private synchronized boolean allServedAfter(long nanoTime) {
        return unservedSince.values().stream().allMatch(served -> served - nanoTime > 0);
    }

    /** What has happened since the last call. A pause that is not over counts up to now, and then begins anew. */
    synchronized Experience takeExperience() {
        unservedSince.keySet().forEach(this::endPause);
        Experience experience = new Experience(new TreeMap<>(responses), Duration.ofNanos(longestPause));
        responses.clear();
        longestPause = 0;
        return experience;
    }

    /** Returns when the last request has ended. */
    void leave() throws InterruptedException {
        threads.shutdown();
        assertThat(threads.awaitTermination(2 * Await.PATIENCE.toSeconds(), SECONDS)).as("Requests end").isTrue();
        synchronized (this) {
            unservedSince.keySet().forEach(this::endPause);
            unservedSince.clear();
        }
    }

    @Override
    public void close() {
        threads.shutdownNow();
    }
}
