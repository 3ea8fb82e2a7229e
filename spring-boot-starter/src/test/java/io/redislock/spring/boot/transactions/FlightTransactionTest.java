package io.redislock.spring.boot.transactions;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.support.FlushedLog;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.transaction.NoTransactionException;
import org.springframework.transaction.reactive.TransactionContextManager;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.Context;

@ExtendWith(OutputCaptureExtension.class)
@Tag("slow")
@Tag("versions")
class FlightTransactionTest extends TransactionFixture {

    private final Mono<String> transaction = TransactionContextManager.currentContext().thenReturn("inside")
            .onErrorReturn(NoTransactionException.class, "outside");

    @Test
    void flightHasTheFirstCallersContextWithoutItsTransaction(CapturedOutput output) {
        runner().run(context -> {
            Mono<String> flight = context.getBean(ReactiveRedisLocks.class).singleFlight("report", Mono.empty(),
                    lock -> Mono.deferContextual(its -> transaction.map(where -> its.get("user") + " " + where)));

            assertThat(context.getBean(Accounts.class).required(transaction.zipWith(flight, String::concat))
                    .contextWrite(Context.of("user", ", anna")).block(PATIENCE)).isEqualTo("inside, anna outside");
            assertThat(FlushedLog.read(output)).doesNotContain("is acquired inside");
        });
    }

    @Test
    void firstMissInsideATransactionIsLoggedAndAHitIsNot(CapturedOutput output) {
        runner().run(context -> {
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            Accounts accounts = context.getBean(Accounts.class);
            accounts.required(locks.singleFlight("hit", Mono.just("cached"), lock -> Mono.empty())).block(PATIENCE);
            locks.singleFlight("outside", Mono.empty(), lock -> Mono.just("built")).block(PATIENCE);
            assertThat(FlushedLog.read(output)).doesNotContain("has missed inside");

            for (String key : new String[] {"first", "second"}) {
                accounts.required(locks.singleFlight(key, Mono.empty(), lock -> Mono.just("built"))).block(PATIENCE);
            }

            assertThat(FlushedLog.read(output)).containsOnlyOnce("has missed inside the transaction of");
        });
    }

    @Test
    void rollbackOfTheFirstCallerNeitherAwaitsNorFailsTheFlightsOwnTransaction() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            CompletableFuture<Void> begun = new CompletableFuture<>();
            Sinks.One<String> built = Sinks.one();
            Mono<String> flight = context.getBean(ReactiveRedisLocks.class).singleFlight("report", Mono.empty(),
                    lock -> accounts.required(built.asMono().doOnSubscribe(now -> begun.complete(null))));
            Disposable first = accounts.lockedTransaction(flight).subscribe();
            assertThat(begun).succeedsWithin(PATIENCE);
            CompletableFuture<String> joined = flight.toFuture();

            first.dispose();
            assertThat(steps.historyAtRelease()).isEqualTo("begin begin2 rollback release");
            built.tryEmitValue("built");

            assertThat(joined).succeedsWithin(PATIENCE).isEqualTo("built");
        });
    }
}
