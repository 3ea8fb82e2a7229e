package io.redislock.reactor.internal.thread;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.testsupport.Await;
import java.lang.ref.Reference;
import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

class FairQueueTest {

    private static final long GAP_NANOS = 1_000_000;
    private static final long LONGEST_TASK_NANOS = 16_000_000;

    /**
     * @param ahead how many tasks were queued when this one arrived
     * @param nanosAhead how long those tasks run
     */
    private record Task(Caller caller, int number, long nanos, int ahead, long nanosAhead, int turnsAtArrival) {
    }

    private long nanos;
    private final FairQueue<Task> queue = new FairQueue<>(() -> nanos);
    private final List<Task> served = new ArrayList<>();
    private int added;
    private long queuedNanos;
    private int threads = 1;

    static LongStream seeds() {
        return LongStream.range(0, 30);
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void eachTaskIsServedOnceAndInItsCallersOrder(long seed) {
        runRandomly(seed);

        assertThat(served.stream().map(Task::number).sorted()).isEqualTo(IntStream.range(0, added).boxed().toList());
        assertThat(served.stream().collect(Collectors.groupingBy(Task::caller)).values()).allSatisfy(
                tasks -> assertThat(tasks).isSortedAccordingTo(Comparator.comparingInt(Task::number)));
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void noTaskWaitsForMoreThanTwiceItsTurnsInAFifoQueue(long seed) {
        runRandomly(seed);

        assertThat(IntStream.range(0, served.size())).allMatch(turn ->
                turn + 1 - served.get(turn).turnsAtArrival <= 2 * (served.get(turn).ahead + 1));
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void noTaskWaitsMoreThanTwiceAsLongAsInAFifoQueue(long seed) {
        runRandomly(seed);

        for (int turn = 0; turn < served.size(); turn++) {
            Task task = served.get(turn);
            long waited = served.subList(task.turnsAtArrival, turn).stream().mapToLong(Task::nanos).sum();
            assertThat(waited).as("%s", task)
                    .isLessThanOrEqualTo(2 * task.nanosAhead + FairQueue.TOLERATED_DEBT_NANOS + LONGEST_TASK_NANOS);
        }
    }

    @ParameterizedTest
    @CsvSource({"1, 50", "32, 3"})
    void aTaskThatBlocksSuspendsTheTurnsOnlyBriefly(int servingThreads, int maxTurns) {
        threads = servingThreads;
        Caller job = newCaller();
        IntStream.range(0, 1000).forEach(item -> add(job, GAP_NANOS));
        nanos += GAP_NANOS;
        Caller blocking = newCaller();
        add(blocking, Duration.ofMinutes(1).toNanos());
        assertThat(List.of(serve().caller, serve().caller)).contains(blocking);

        assertThat(turnsOfANewRequest()).isLessThanOrEqualTo(maxTurns);
    }

    @Test
    void nothingIsRetainedOnceItIsEmpty() {
        List<WeakReference<Object>> references = new ArrayList<>();
        seeds().forEach(seed -> {
            runRandomly(seed);
            served.forEach(task -> references.add(new WeakReference<>(task.caller)));
            served.clear();
        });

        Await.until("all callers and their tasks are collected", () -> {
            System.gc();
            return references.stream().allMatch(reference -> reference.refersTo(null));
        });
        assertThat(queue).hasAllNullFieldsOrPropertiesExcept("nanoClock");
        Reference.reachabilityFence(queue);
    }

    @Test
    void aRequestWaitsForAtMostTwoItemsOfAJob() {
        Caller job = newCaller();
        IntStream.range(0, 1000).forEach(item -> add(job));
        serve();

        assertThat(IntStream.range(0, 20).map(request -> turnsOfANewRequest())).allMatch(turns -> turns <= 3);
    }

    @Test
    void callersOfOneBurstShareATurn() {
        IntStream.range(0, 1000).forEach(item -> add(newCaller()));

        assertThat(turnsOfANewRequest()).isEqualTo(2);
    }

    @Test
    void aJobGetsHalfOfTheTurnsBesideManyRequests() {
        Caller job = newCaller();
        IntStream.range(0, 100).forEach(item -> add(job));
        IntStream.range(0, 1000).forEach(request -> {
            nanos += GAP_NANOS;
            add(newCaller());
        });

        IntStream.range(0, 200).forEach(turn -> serve());

        assertThat(served).filteredOn(task -> task.caller == job).hasSize(100);
    }

    @Test
    void callersAreEqualOnlyIfTheyHaveTheSameIdentity() {
        Object subscriber = new ArrayList<>();

        assertThat(new Caller(subscriber)).isEqualTo(new Caller(subscriber))
                .hasSameHashCodeAs(new Caller(subscriber)).isNotEqualTo(new Caller(new ArrayList<>()));
    }

    private int turnsOfANewRequest() {
        nanos += GAP_NANOS;
        Caller request = newCaller();
        add(request);
        int turns = 1;
        while (serve().caller != request) {
            turns++;
        }
        return turns;
    }

    /**
     * Mixes the pages of a few jobs, bursts of separate callers, and single requests, with tasks of very different
     * lengths. Ends with an empty queue.
     */
    private void runRandomly(long seed) {
        Random random = new Random(seed);
        List<Caller> jobs = Stream.generate(FairQueueTest::newCaller).limit(1 + random.nextInt(4)).toList();
        int before = queue.size() + served.size() - added;
        for (int step = 0; step < 300; step++) {
            nanos += random.nextLong(GAP_NANOS);
            Caller job = jobs.get(random.nextInt(jobs.size()));
            int count = 1 + random.nextInt(random.nextBoolean() ? 3 : 30);
            long length = LONGEST_TASK_NANOS >> 3 * random.nextInt(4);
            switch (random.nextInt(5)) {
                case 0 -> IntStream.range(0, count).forEach(item -> add(job, length));
                case 1 -> IntStream.range(0, count).forEach(item -> add(newCaller(), length));
                case 2 -> add(newCaller(), length);
                default -> IntStream.range(0, Math.min(count, queue.size())).forEach(turn -> serve());
            }
            assertThat(queue.size() + served.size() - added).isEqualTo(before);
        }
        while (!queue.isEmpty()) {
            serve();
        }
        assertThat(queue.poll()).isNull();
    }

    private static Caller newCaller() {
        return new Caller(new Object());
    }

    private void add(Caller caller) {
        add(caller, 0);
    }

    private void add(Caller caller, long length) {
        queue.add(caller, new Task(caller, added++, length, queue.size(), queuedNanos, served.size()));
        queuedNanos += length;
    }

    private Task serve() {
        FairQueue.Run<Task> run = queue.poll();
        nanos += run.task().nanos;
        queuedNanos -= run.task().nanos;
        queue.end(run, threads);
        served.add(run.task());
        return run.task();
    }
}
