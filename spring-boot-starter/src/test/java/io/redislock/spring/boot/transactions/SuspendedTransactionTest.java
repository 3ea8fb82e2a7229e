package io.redislock.spring.boot.transactions;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.ReactiveRedisLocks;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.transaction.reactive.ReactiveResourceSynchronization;
import org.springframework.transaction.reactive.TransactionContextManager;
import org.springframework.transaction.reactive.TransactionSynchronization;
import org.springframework.transaction.reactive.TransactionSynchronizationManager;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.ContextView;

/** Under a lock, a nested transactional call sees what it would in plain Spring, and leaves its caller's alone. */
@Tag("slow")
@Tag("versions")
class SuspendedTransactionTest extends TransactionFixture {

    private static final String SESSION = "session";

    private final Mono<TransactionSynchronizationManager> manager =
            TransactionSynchronizationManager.forCurrentTransaction();
    private final Mono<Object> connection = manager.mapNotNull(its -> its.getResource(steps.getConnectionFactory()));
    private final Mono<Boolean> hasSession = manager.map(its -> its.hasResource(SESSION));
    private final Mono<Void> bindSession = manager.doOnNext(its -> {
        its.bindResource(SESSION, "open");
        its.registerSynchronization(new ReactiveResourceSynchronization<>("open", SESSION, its) { });
    }).then();

    @ParameterizedTest
    @ValueSource(strings = {"direct", "through a joined call", "around finishing work", "inside finishing work"})
    void fallbackAfterACancelledRequiresNewHasItsOwnConnection(String nesting) {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            var finishing = locks.defaults().reentrant().finishOnCancel();
            Mono<Void> inner = switch (nesting) {
                case "direct" -> accounts.requiresNew(work);
                case "through a joined call" -> accounts.required(accounts.requiresNew(work));
                case "around finishing work" -> accounts.requiresNew(locks.withLock(KEY, finishing, lock -> work));
                default -> locks.withLock(KEY, finishing, lock -> accounts.requiresNew(work));
            };
            Sinks.Empty<Void> timeout = Sinks.empty();
            steps.pause("work");
            CompletableFuture<Boolean> same = accounts.lockedTransaction(connection.flatMap(own ->
                    inner.takeUntilOther(timeout.asMono()).then(connection).map(own::equals)
                            .doOnTerminate(() -> steps.resume("work")))).toFuture();
            steps.awaitStart("work");

            timeout.tryEmitEmpty();

            assertThat(same).succeedsWithin(PATIENCE).isEqualTo(true);
        });
    }

    @Test
    void jobThatOutlivesARequiresNewCallFindsNoTransaction() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            ContextView inherited =
                    accounts.lockedTransaction(accounts.requiresNew(Mono.deferContextual(Mono::just))).block(PATIENCE);

            assertThat(connection.contextWrite(inherited).block(PATIENCE)).isNull();
        });
    }

    @Test
    void resourceThatAJoinedCallBindsOutlivesThatCall() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);

            assertThat(accounts.lockedTransaction(accounts.required(bindSession).then(hasSession)).block(PATIENCE))
                    .isTrue();
        });
    }

    @Test
    void parallelBranchMayBindAResourceWhileTheContextIsCopied() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            Mono<Void> bindDuringNextCopy = TransactionContextManager.currentContext().doOnNext(transaction -> {
                Map<Object, Object> resources = transaction.getResources();
                resources.put(new Object() {
                    @Override
                    public int hashCode() {
                        if (resources.containsKey("last")) {
                            resources.putIfAbsent(SESSION, "open");
                        }
                        return 0;
                    }

                    @Override
                    public boolean equals(Object other) {
                        return this == other;
                    }
                }, "hashed by the copy");
                resources.put("last", "makes the copy go on");
            }).then();

            assertThat(accounts.lockedTransaction(bindDuringNextCopy.then(accounts.required(hasSession)))
                    .block(PATIENCE)).isTrue();
        });
    }

    @Test
    void parallelBranchMayAddACallbackWhileFinishingWorkIsRegistered() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            @SuppressWarnings("serial")
            Set<TransactionSynchronization> callbacks = new LinkedHashSet<>(Set.of(newCallback())) {
                @Override
                public Iterator<TransactionSynchronization> iterator() {
                    Iterator<TransactionSynchronization> begun = super.iterator();
                    if (size() == 1) {
                        add(newCallback());
                    }
                    return begun;
                }
            };
            Mono<String> finishing = locks.withLock(KEY, locks.defaults().finishOnCancel(), lock -> Mono.just("done"));

            assertThat(accounts.required(TransactionContextManager.currentContext()
                    .doOnNext(its -> its.setSynchronizations(callbacks)).then(finishing)).block(PATIENCE))
                    .isEqualTo("done");
        });
    }

    private static TransactionSynchronization newCallback() {
        return new TransactionSynchronization() { };
    }

    @Test
    void resourceOfAnotherStoreIsSuspendedAndResumed() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            var insideAndAfter = accounts.requiresNew(hasSession).concatWith(hasSession).collectList();

            assertThat(accounts.lockedTransaction(bindSession.then(insideAndAfter)).block(PATIENCE))
                    .containsExactly(false, true);
        });
    }
}
