package io.redislock.spring.boot.shutdown;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.testsupport.Await;
import jakarta.annotation.PostConstruct;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.ApplicationArguments;
import org.springframework.boot.ApplicationRunner;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.context.event.ApplicationReadyEvent;
import org.springframework.context.SmartLifecycle;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.EventListener;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import reactor.core.publisher.Mono;

/** The application of {@link TerminatedAtStartupTest}. Its locked work goes on until some time after SIGTERM. */
@ImportAutoConfiguration(RedisLockAutoConfiguration.class)
class TerminatedAtStartupApplication implements SmartLifecycle, ApplicationRunner {

    static final String AWAITING_SIGNAL = "The work awaits the signal";
    static final String FINISHED = "The work has finished";

    /** Longer than the JVM takes to exit if nothing waits for the work. */
    private static final Duration WORK_AFTER_SIGNAL = Duration.ofSeconds(2);

    private final CompletableFuture<Void> begun = new CompletableFuture<>();
    private final CompletableFuture<Void> signalled = new CompletableFuture<>();
    private final Thread startupThread = Thread.currentThread();
    private final ReactiveRedisLocks locks;
    private final Step workingStep;
    private final boolean failing;
    private final String key;
    private volatile boolean running;

    enum Step {
        POST_CONSTRUCT, LIFECYCLE_START, RUNNER, READY_LISTENER
    }

    TerminatedAtStartupApplication(ReactiveRedisLocks locks, @Value("${step}") Step workingStep,
            @Value("${failing}") boolean failing, @Value("${key}") String key) {
        this.locks = locks;
        this.workingStep = workingStep;
        this.failing = failing;
        this.key = key;
    }

    public static void main(String[] args) {
        new SpringApplicationBuilder(TerminatedAtStartupApplication.class).web(WebApplicationType.NONE)
                .properties("redislock.key-prefix=").run(args);
    }

    @Bean
    static LettuceConnectionFactory connectionFactory(@Value("${redis}") String uri) {
        return new LettuceConnectionFactory(LettuceConnectionFactory.createRedisConfiguration(uri));
    }

    @PostConstruct
    void initialize() {
        Runtime.getRuntime().addShutdownHook(new Thread(() -> signalled.complete(null)));
        workIfIn(Step.POST_CONSTRUCT);
    }

    @Override
    public void start() {
        workIfIn(Step.LIFECYCLE_START);
        running = true;
    }

    @Override
    public void run(ApplicationArguments arguments) {
        workIfIn(Step.RUNNER);
    }

    @EventListener(ApplicationReadyEvent.class)
    void onReady() {
        workIfIn(Step.READY_LISTENER);
    }

    @Override
    public void stop() {
        running = false;
    }

    @Override
    public boolean isRunning() {
        return running;
    }

    private void workIfIn(Step step) {
        if (step != workingStep) {
            return;
        }
        Mono<String> work = locks.withLockCallable(key, locks.defaults().finishOnCancel(), lock -> migrate());
        if (failing) {
            work.subscribe();
            begun.join();
            throw new IllegalStateException("The startup fails while the work runs");
        }
        if (step == Step.POST_CONSTRUCT || step == Step.LIFECYCLE_START) {
            // Spring would interrupt an untimed wait here, but lets the JVM exit unless the thread wakes within 10 ms.
            signalled.thenRun(startupThread::interrupt);
            work.block(Duration.ofMinutes(2));
        } else {
            work.block();
        }
    }

    private String migrate() throws InterruptedException {
        begun.complete(null);
        Await.until("the startup thread waits for the work or for the drain", this::isStartupThreadWaiting);
        System.out.println(AWAITING_SIGNAL);
        signalled.join();
        Thread.sleep(WORK_AFTER_SIGNAL.toMillis());
        System.out.println(FINISHED);
        return FINISHED;
    }

    private boolean isStartupThreadWaiting() {
        boolean draining = !((SmartLifecycle) locks).isRunning();
        Thread.State state = startupThread.getState();
        return draining == failing && (state == Thread.State.WAITING || state == Thread.State.TIMED_WAITING);
    }
}
