package io.redislock.spring.boot.guide;

import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.support.Instances;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RecipeEvent;
import io.redislock.testsupport.Step;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.scheduling.Trigger;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;
import org.springframework.test.util.ReflectionTestUtils;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static io.redislock.spring.boot.support.Instances.assertStays;
import static io.redislock.spring.boot.support.Instances.beginToClose;
import static io.redislock.testsupport.Await.PATIENCE;
import static io.redislock.testsupport.RecipeEvent.CALLER_TIMEOUT;
import static io.redislock.testsupport.RecipeEvent.HANGING_STEP;
import static io.redislock.testsupport.RecipeEvent.LOSS;
import static io.redislock.testsupport.RecipeEvent.SHUTDOWN;
import static io.redislock.testsupport.RecipeEvent.SIBLING_FAILURE;
import static io.redislock.testsupport.RecipeEvent.SOURCE_FAILURE;
import static org.assertj.core.api.Assertions.assertThat;

/** Takes the recipes of jobs.md through their events. A job has no client, and a caller only if it is run by hand. */
@Tag("slow")
class JobEventsTest {

    private static final RuntimeException FAILURE = new IllegalStateException("The database is down");
    private static final Duration PERIOD = Duration.ofMinutes(5);
    private static final int CUSTOMERS = 20;

    /** The last of the first eight customers. Its step is the sibling. At a shutdown, it is waiting for its lock. */
    private static final int ODD_ONE = 7;

    private final Instances instances = new Instances();
    private final MeterRegistry meters = new SimpleMeterRegistry();
    private final Step step = new Step();
    private final Step source = new Step();
    private final Step sibling = new Step();
    private final AtomicInteger selected = new AtomicInteger();
    private final Set<Integer> due = new ConcurrentSkipListSet<>(IntStream.range(0, CUSTOMERS).boxed().toList());

    static Stream<Arguments> cases() {
        return Stream.concat(Stream.of(Arguments.of("invoices", SIBLING_FAILURE)),
                Stream.of("invoices", "prices", "cleanup", "outbox", "archive").flatMap(job ->
                        Stream.of(CALLER_TIMEOUT, SOURCE_FAILURE, HANGING_STEP, SHUTDOWN, LOSS)
                                .map(event -> Arguments.of(job, event))));
    }

    @AfterEach
    void close() {
        List.of(step, source, sibling).forEach(Step::finish);
        instances.close();
    }

    @ParameterizedTest
    @MethodSource("cases")
    void runEndsAsDocumentedAndTheNextOneDoesTheRest(String job, RecipeEvent event) {
        boolean batch = job.equals("invoices");
        boolean cron = batch || job.equals("archive");
        ConfigurableApplicationContext first = start(event == CALLER_TIMEOUT ? "none" : job, switch (event) {
            case HANGING_STEP -> List.of("redislock.auto-renew=3s");
            case LOSS -> List.of(Instances.SHORT_EXPIRY);
            default -> List.of();
        });
        Step patience = new Step();
        if (batch && event == SHUTDOWN) {
            keepBusy(first, "customer:" + ODD_ONE);
        }
        if (event == CALLER_TIMEOUT) {
            runByHand(first, job).timeout(patience.run()).onErrorComplete(TimeoutException.class).subscribe();
        } else if (cron) {
            first.getBean(OneJobScheduler.class).tick();
        }
        int running = batch ? 7 : 1;
        step.awaitStarted(running);
        sibling.awaitStarted(batch ? 1 : 0);
        assertThat(instances.timeLeft(job)).as("What a crash would leave").isLessThanOrEqualTo(Instances.EXPIRY);

        switch (event) {
            case CALLER_TIMEOUT -> patience.finish();
            case LOSS -> instances.delete(job);
            case SOURCE_FAILURE -> (batch ? source : step).fail(FAILURE);
            case SIBLING_FAILURE -> sibling.fail(FAILURE);
            default -> { }
        }
        CompletableFuture<Void> closed = event == SHUTDOWN ? beginToClose(first) : null;
        boolean cutOff = event == CALLER_TIMEOUT || event == HANGING_STEP || event == LOSS;
        if (cutOff) {
            step.awaitCancelled(running);
            sibling.awaitCancelled(batch ? 1 : 0);
        } else if (batch || event == SHUTDOWN) {
            assertStays("the run goes on under its lock", () -> step.cancelled() == 0 && instances.exists(job));
        }
        List.of(step, sibling, source).forEach(Step::finish);

        if (closed != null) {
            assertThat(closed).succeedsWithin(PATIENCE);
            assertThat(List.of(step.started(), step.finished())).containsOnly(running);
            assertThat(selected).as("Customers read, with the first skipped one").hasValueLessThanOrEqualTo(9);
        }
        if (cron && event != CALLER_TIMEOUT) {
            Await.until("the tick is counted", () -> !outcomes().isEmpty());
            assertThat(outcomes()).containsExactly(cutOff ? "cut_off" : closed != null && !batch ? "ran" : "failed");
        }
        if (batch) {
            assertThat(due).hasSize(switch (event) {
                case SIBLING_FAILURE -> 1;
                case SOURCE_FAILURE -> CUSTOMERS - 8;
                case SHUTDOWN -> CUSTOMERS - 7;
                default -> CUSTOMERS;
            });
        }
        if (cron) {
            assertNextRunDoesTheRest(job);
        } else {
            assertPollingResumes(job, event);
        }
    }

    private void assertNextRunDoesTheRest(String job) {
        Await.until("all keys are released", () -> !instances.exists(job)
                && IntStream.range(0, CUSTOMERS).noneMatch(id -> instances.exists("customer:" + id)));
        recover();
        int finished = step.finished() + sibling.finished();
        int left = job.equals("invoices") ? due.size() : 1;

        runByHand(start("none", List.of()), job).block(PATIENCE);

        assertThat(step.finished() + sibling.finished()).isEqualTo(finished + left);
    }

    private void assertPollingResumes(String job, RecipeEvent event) {
        if (event == SHUTDOWN || event == CALLER_TIMEOUT) {
            start(job, List.of());
        }
        recover();
        if (!job.equals("outbox") && event != LOSS) {
            Await.until("the key is kept", () -> instances.timeLeft(job).compareTo(Instances.EXPIRY) > 0);
            assertThat(instances.timeLeft(job)).isLessThanOrEqualTo(PERIOD);
            assertThat(step.started()).isOne();
            instances.delete(job); // the period passes
        }
        step.awaitFinished(event == SHUTDOWN ? 2 : 1);
    }

    private void recover() {
        for (Step each : List.of(step, sibling, source)) {
            each.hold();
            each.finish();
        }
    }

    private void keepBusy(ConfigurableApplicationContext context, String key) {
        context.getBean(ReactiveRedisLocks.class).withLock(key, lock -> sibling.run()).subscribe();
        sibling.awaitStarted(1);
    }

    private List<String> outcomes() {
        return meters.find("redislock.ticks").counters().stream().filter(counter -> counter.count() > 0)
                .map(counter -> counter.getId().getTag("outcome")).toList();
    }

    private static Mono<?> runByHand(ConfigurableApplicationContext context, String job) {
        return ReflectionTestUtils.invokeMethod(context.getBean(Jobs.class), job);
    }

    private ConfigurableApplicationContext start(String scheduledJob, List<String> properties) {
        return instances.start(properties, context -> {
            context.getBeanFactory().registerSingleton("meters", meters);
            context.registerBean("taskScheduler", OneJobScheduler.class, () -> new OneJobScheduler(scheduledJob));
            context.registerBean(Tasks.class, Tasks::new);
            context.register(Jobs.class);
        });
    }

    /** Leaves out all other jobs, and lets the test choose the time of a cron's tick. */
    @SuppressWarnings("serial")
    private static final class OneJobScheduler extends ThreadPoolTaskScheduler {

        private final String job;
        private Runnable cronJob;

        OneJobScheduler(String job) {
            this.job = job;
        }

        @Override
        public ScheduledFuture<?> schedule(Runnable task, Trigger trigger) {
            if (isChosen(task)) {
                cronJob = task;
            }
            return null;
        }

        @Override
        public ScheduledFuture<?> scheduleWithFixedDelay(Runnable task, Duration delay) {
            return isChosen(task) ? super.scheduleWithFixedDelay(task, delay.dividedBy(10)) : null;
        }

        @Override
        public ScheduledFuture<?> scheduleWithFixedDelay(Runnable task, Instant start, Duration delay) {
            return scheduleWithFixedDelay(task, delay);
        }

        void tick() {
            execute(cronJob);
        }

        private boolean isChosen(Runnable task) {
            return task.toString().endsWith("." + job);
        }
    }

    private final class Tasks implements Jobs.Tasks {

        /** Like a cursor, it can fail while items are running. */
        @Override
        public Flux<String> customersToInvoice() {
            return Flux.fromIterable(due.stream().map(String::valueOf).toList())
                    .mergeWith(source.run().then(Mono.empty())).doOnNext(id -> selected.incrementAndGet());
        }

        @Override
        public Mono<Void> invoiceIfDue(String customer) {
            int id = Integer.parseInt(customer);
            return (id == ODD_ONE ? sibling : step).run().doOnSuccess(done -> due.remove(id));
        }

        @Override
        public Mono<Void> importPrices() {
            return step.run();
        }

        @Override
        public Mono<Void> cleanUp() {
            return step.run();
        }

        @Override
        public Mono<Void> sendOutboxBatch() {
            return step.run();
        }

        @Override
        public int archiveWithJdbc(LocalDate day) {
            try {
                step.runBlocking();
                return 1;
            } catch (InterruptedException interrupted) {
                throw new IllegalStateException(interrupted);
            }
        }
    }
}
