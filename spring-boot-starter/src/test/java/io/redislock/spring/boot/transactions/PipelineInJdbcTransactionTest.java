package io.redislock.spring.boot.transactions;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.reactor.BlockingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.MdcHook;
import io.redislock.testsupport.RedisServer;
import java.lang.ref.WeakReference;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.support.TransactionTemplate;
import reactor.core.publisher.BaseSubscriber;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** A call for a key that the JDBC transaction of its thread keeps. */
@ExtendWith(OutputCaptureExtension.class)
class PipelineInJdbcTransactionTest {

    private final String key = UUID.randomUUID().toString();
    private final TransactionTemplate transaction =
            new TransactionTemplate(new DataSourceTransactionManager(new DriverManagerDataSource("jdbc:h2:mem:")));
    private ReactiveRedisLocks locks;

    static Stream<Named<Consumer<Mono<?>>>> jobs() {
        return Stream.of(
                Named.of("toFuture", Mono::toFuture),
                Named.of("toFuture under block", job -> Mono.just(job).map(Mono::toFuture).block()),
                Named.of("cache", job -> job.cache().subscribe()),
                Named.of("share", job -> job.flux().share().subscribe()),
                Named.of("BaseSubscriber", job -> job.subscribe(new BaseSubscriber<Object>() { })),
                Named.of("sink", PipelineInJdbcTransactionTest::emitToAnotherThreadsPipeline));
    }

    static Stream<Named<Consumer<Mono<?>>>> blocks() {
        return Stream.of(
                Named.of("block", Mono::block),
                Named.of("blockOptional", Mono::blockOptional),
                Named.of("blockFirst", call -> call.flux().blockFirst()),
                Named.of("blockLast", call -> call.repeat(0).blockLast(Await.PATIENCE)),
                Named.of("toIterable", call -> call.flux().toIterable().forEach(item -> { })),
                Named.of("toStream", call -> call.flux().toStream().toList()),
                Named.of("cache", call -> call.cache().block()),
                Named.of("share", call -> call.share().timeout(Await.PATIENCE).block()),
                Named.of("create", call -> Mono.create(sink -> sink.success(0)).flatMap(zero -> call).block()),
                Named.of("generate", call -> Flux.generate(sink -> sink.next(0)).next().flatMap(n -> call).block()));
    }

    @ParameterizedTest
    @MethodSource("jobs")
    void jobWaitsForTheCommit(Consumer<Mono<?>> start) {
        run(() -> calls(locks.defaults().waitAtMost(Await.PATIENCE)).forEach(call -> {
            CompletableFuture<Object> ran = new CompletableFuture<>();

            whileKeeping(() -> {
                start.accept(call.doOnNext(ran::complete));
                Await.until("the job waits or has run", () -> ran.isDone() || !locks.inUse().waiting().isEmpty());
                assertThat(ran).isNotDone();
            });

            assertThat(ran).succeedsWithin(Await.PATIENCE);
        }));
    }

    @ParameterizedTest
    @MethodSource("blocks")
    void blockJoinsWithAndWithoutAHook(Consumer<Mono<?>> block) {
        Runnable all = () -> calls(locks.defaults().noWait()).forEach(call ->
                assertThatCode(() -> whileKeeping(() -> block.accept(call))).doesNotThrowAnyException());

        run(() -> {
            all.run();
            MdcHook hook = new MdcHook();
            try (hook) {
                all.run();
            }
        });
    }

    @Test
    void busyCallNamesTheCauseAndTheRemedy() {
        run(() -> calls(locks.defaults().noWait()).forEach(call -> whileKeeping(() ->
                assertThatThrownBy(call.toFuture()::join).cause().isInstanceOf(LockNotAcquiredException.class)
                        .hasMessageContainingAll("transaction on the thread that made this call", "BlockingLocks"))));
    }

    @Test
    void keyOfAnotherHolderIsBusyAsUsual() {
        run(() -> whileKeeping(() -> {
            locks.take(key + ":taken", "rival", Await.PATIENCE).block();

            assertThatThrownBy(locks.withLock(key + ":taken", locks.defaults().noWait(), Mono::just).toFuture()::join)
                    .hasMessageContaining("busy").hasMessageNotContaining("transaction");
        }));
    }

    @Test
    void skippedCallIsLogged(CapturedOutput output) {
        Contexts.on(RedisServer.shared()).withBean(Skipping.class).run(context -> {
            locks = context.getBean(ReactiveRedisLocks.class);

            whileKeeping(() -> assertThat(context.getBean(Skipping.class).run(key).toFuture().join()).isNull());
        });

        assertThat(FlushedLog.read(output).lines().filter(line -> line.contains("was skipped"))).singleElement()
                .asString().contains("WARN", key, "BlockingLocks");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void transactionRetainsNoResult(boolean sameKey) {
        run(() -> whileKeeping(() -> {
            List<WeakReference<Object>> results = IntStream.range(0, 20).mapToObj(n -> sameKey ? key : key + n)
                    .flatMap(each -> Stream.of(
                            locks.acquireOrFail(each).flatMap(RedisLock::release).map(done -> new Object()).block(),
                            locks.withLock(each, lock -> Mono.fromSupplier(Object::new)).block(),
                            BlockingLocks.of(locks).withLock(each, lock -> new Object())))
                    .map(WeakReference::new).toList();

            Await.until("the results are collected", () -> {
                System.gc();
                return results.stream().allMatch(result -> result.get() == null);
            });
        }));
    }

    private Stream<Mono<?>> calls(LockOptions options) {
        return Stream.of(locks.withLockCallable(key, options, lock -> 0),
                locks.withLocks(List.of("0" + key, key), options, Mono::just),
                Mono.usingWhen(locks.acquireOrFail(key, options), Mono::just, RedisLock::release),
                locks.acquireOrFail(key, options).flatMap(RedisLock::release));
    }

    private static void emitToAnotherThreadsPipeline(Mono<?> job) {
        Sinks.One<Integer> sink = Sinks.one();
        Thread worker = new Thread(() -> sink.asMono().flatMap(item -> job).block(Await.PATIENCE));
        worker.start();
        Await.until("the worker waits", () -> worker.getState() == Thread.State.TIMED_WAITING);
        Mono.fromRunnable(() -> sink.tryEmitValue(0)).block();
    }

    private void whileKeeping(Runnable step) {
        transaction.executeWithoutResult(status -> {
            BlockingLocks.of(locks).withLock(key, lock -> 0);
            step.run();
        });
    }

    private void run(Runnable test) {
        Contexts.on(RedisServer.shared()).run(context -> {
            locks = context.getBean(ReactiveRedisLocks.class);
            test.run();
        });
    }

    static class Skipping {

        @Locked(value = "#a0", skipIfBusy = true)
        public Mono<String> run(String key) {
            return Mono.just("ran");
        }
    }
}
