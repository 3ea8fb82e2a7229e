package io.redislock.spring.boot.audit;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.support.Refusal;
import io.redislock.testsupport.Await;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.annotation.Lazy;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** Two equal key expressions name the same lock only if they read the same values. */
class SelfCallArgumentsTest {

    private static final String KEY = "'account:' + #id";

    private final ApplicationContextRunner runner =
            Contexts.runner().withPropertyValues("redislock.in-memory=true", "redislock.wait-at-most=1m");

    @Test
    void callWithAnythingButTheLockedArgumentIsRefused() {
        runner.withBean(Wrong.class).run(context -> assertThat(Refusal.linesOf(context))
                .map(line -> line.replaceFirst(".*\\.(\\w+) calls it on this.*", "$1"))
                .containsExactlyInAnyOrderElementsOf(Stream.of(Wrong.class.getDeclaredMethods())
                        .filter(method -> method.isAnnotationPresent(Locked.class)).map(Method::getName).toList()));
    }

    @Test
    void callThatPassesTheLockedArgumentOnIsAccepted() {
        runner.withBean(Right.class).run(context -> assertThat(Refusal.linesOf(context)).isEmpty());
    }

    @Test
    void suppressionOnOneCallerLeavesTheOthersChecked() {
        runner.withBean(PartlySuppressed.class).run(context -> assertThat(Refusal.linesOf(context)).singleElement()
                .asString().contains("PartlySuppressed.transfer calls it on this", "a method without @Locked",
                        "@Lazy", "reentrant = true", "the caller's keys")
                .endsWith("set suppressWarnings = \"self-call\" on transfer."));
    }

    @Test
    void suppressionOnTheCallerCoversOnlyItsOwnKeyExpression() {
        runner.withBean(SuppressedWithAnotherKey.class).run(context -> assertThat(Refusal.linesOf(context))
                .singleElement().asString().contains("SuppressedWithAnotherKey.pay calls it on this",
                        "covers only methods with the same key expression")
                .endsWith("set suppressWarnings = \"self-call\" on reserve."));
    }

    /** The first transfer has two equal keys. */
    @ParameterizedTest
    @ValueSource(classes = {WithBothKeys.class, ThroughTheProxy.class, WithAnotherBean.class, WithPlainMethod.class,
        WithTheSameLock.class, SuppressedOnTheCaller.class, SuppressedOnTheCalled.class})
    void eachRemedyKeepsAllCredits(Class<? extends Bank> remedy) {
        runner.withBean("bank", remedy).withBean("accounts", Accounts.class).run(context -> {
            Bank bank = context.getBean(remedy);

            Flux.range(0, 100).flatMap(from -> bank.transfer("no-" + from, "no-0")).blockLast(Await.PATIENCE);

            assertThat(bank.balance()).isEqualTo(100);
        });
    }

    static class Accounts {

        private final AtomicInteger balance = new AtomicInteger();

        @Locked(value = KEY, reentrant = true)
        Mono<Void> credit(String id) {
            return addOne();
        }

        @Locked(KEY)
        Mono<Void> creditNumber(long id) {
            return addOne();
        }

        @Locked(KEY)
        Mono<Void> creditBoxed(Long id) {
            return addOne();
        }

        @Locked(KEY)
        Mono<Void> creditAny(Object id) {
            return addOne();
        }

        @Locked("'all'")
        Mono<Void> creditUnderOneKey(String id) {
            return addOne();
        }

        Mono<Void> addOne() {
            return Mono.fromSupplier(balance::get).publishOn(Schedulers.parallel())
                    .doOnNext(read -> balance.set(read + 1)).then();
        }

        int balance() {
            return balance.get();
        }
    }

    static class Wrong extends Accounts {

        private String last;

        @Locked(KEY)
        Mono<Void> otherArgument(String id, String to) {
            return credit(to);
        }

        @Locked("'account:' + #a0")
        Mono<Void> otherPosition(String id, String to) {
            return credit(to);
        }

        @Locked(KEY)
        Mono<Void> oneOfTwoCalls(String id, String to) {
            return credit(id).then(credit(to));
        }

        @Locked(KEY)
        Mono<Void> methodReference(String id) {
            return Mono.just(id).flatMap(this::credit);
        }

        @Locked(KEY)
        Mono<Void> parameterOfALambda(String id, Mono<String> to) {
            return to.flatMap(each -> credit(each));
        }

        @Locked(KEY)
        Mono<Void> parameterOfALambdaOrTheArgument(String id, Mono<String> to) {
            return to.flatMap(account -> {
                if (id.isEmpty()) {
                    account = id;
                }
                return credit(account);
            });
        }

        @Locked(KEY)
        Mono<Void> swappedForAHelper(String id, String to) {
            return first(id, to).then(first(to, id));
        }

        @Locked(KEY)
        Mono<Void> capturedByAClass(String id, String to) {
            return Mono.defer(new Supplier<Mono<Void>>() {
                @Override
                public Mono<Void> get() {
                    return id.isEmpty() ? Mono.empty() : credit(to);
                }
            });
        }

        @Locked(KEY)
        Mono<Void> reassigned(String id) {
            id = id.trim();
            return credit(id);
        }

        @Locked(KEY)
        Mono<Void> eitherOperand(String id, String to) {
            return credit(to.isEmpty() ? to : id);
        }

        @Locked(KEY)
        Mono<Void> eitherBranch(String id, String to) {
            String account = to;
            if (to.isEmpty()) {
                account = id;
            }
            return credit(account);
        }

        @Locked(KEY)
        Mono<Void> changedLaterInALoop(String id, List<String> parents) {
            Mono<Void> all = Mono.empty();
            String current = id;
            String next = id;
            for (String parent : parents) {
                all = all.then(credit(current));
                current = next;
                next = parent;
            }
            return all;
        }

        @Locked(KEY)
        Mono<Void> sum(long id) {
            return creditNumber(id + 1);
        }

        @Locked(KEY)
        Mono<Void> negated(int id) {
            return creditNumber(-id);
        }

        @Locked(KEY)
        Mono<Void> incremented(int id) {
            id++;
            return creditNumber(id);
        }

        @Locked(KEY)
        Mono<Void> element(String[] id) {
            return credit(id[0]);
        }

        @Locked(KEY)
        Mono<Void> parsed(String id) {
            return creditBoxed(Long.valueOf(id));
        }

        @Locked(KEY)
        Mono<Void> sharedField(String id) {
            last = id;
            return credit(last);
        }

        @Locked(KEY)
        Mono<Void> recursive(long id) {
            return id == 0 ? Mono.empty() : recursive(id / 2);
        }

        @Locked(KEY)
        Mono<Void> changedBeforeAContinue(String id, List<String> others) {
            String account = id;
            for (String other : others) {
                credit(account).subscribe();
                account = other;
                if (other.isEmpty()) {
                    continue;
                }
                account = id;
            }
            return Mono.empty();
        }

        @Locked(KEY)
        Mono<Void> changedWhenTheExceptionIsThrown(String id, String to) {
            String account = id;
            try {
                account = to;
                Long.parseLong(account);
                account = id;
                return Mono.empty();
            } catch (NumberFormatException failed) {
                return credit(account);
            }
        }

        @Locked(KEY)
        Mono<Void> notYetSetWhenTheExceptionIsThrown(String id, String to) {
            String account = to;
            try {
                Long.parseLong(account);
                account = id;
            } catch (NumberFormatException failed) {
                last = to;
            }
            return credit(account);
        }

        @Locked(KEY)
        Mono<Void> thisInOneBranch(String id, String to, Accounts accounts) {
            if (accounts == null) {
                accounts = this;
            }
            return accounts.credit(to);
        }

        @Locked(KEY)
        Mono<Void> shadowedInAClass(String id, Mono<String> to) {
            return to.flatMap(new Function<String, Mono<Void>>() {
                @Override
                public Mono<Void> apply(String account) {
                    return id.isEmpty() ? Mono.empty() : later(account);
                }

                private Mono<Void> later(String id) {
                    return Mono.defer(() -> credit(id));
                }
            });
        }

        @Locked(KEY)
        Mono<Void> privateMethodOfAnInnerClass(String id, String to) {
            return new Clerk().book(to);
        }

        @Locked(KEY)
        Mono<Void> narrowed(Long id) {
            return creditNumber(id.intValue());
        }

        @Locked(KEY)
        Mono<Void> truncated(Number id) {
            return creditNumber(id.longValue());
        }

        @Locked(KEY)
        Mono<Void> codeOfACharacter(Character id) {
            return creditNumber(id);
        }

        class Clerk {

            private Mono<Void> book(String account) {
                return credit(account);
            }
        }

        private Mono<Void> first(String one, String other) {
            return credit(one);
        }
    }

    static class Right extends Accounts {

        @Locked("'account:' + #account")
        Mono<Void> renamedAndMoved(double amount, String account) {
            return credit(account);
        }

        @Locked("'account:' + #p1")
        Mono<Void> byPosition(long amount, long id) {
            return creditNumber(id);
        }

        @Locked(KEY)
        Mono<Void> inLambdas(String id, Flux<Long> amounts) {
            return amounts.concatMap(amount -> Mono.defer(() -> second(amount, id))).then();
        }

        @Locked(KEY)
        Mono<Void> capturedByAClass(long id) {
            return Mono.defer(new Supplier<Mono<Void>>() {
                @Override
                public Mono<Void> get() {
                    return creditNumber(id);
                }
            });
        }

        @Locked(KEY)
        Mono<Void> inALoopAndAHandler(String id, int times) {
            String account = Objects.requireNonNull(id, "id");
            Mono<Void> all = Mono.empty();
            try {
                for (int i = 0; i < times; i++) {
                    all = all.then(credit(account));
                }
                return all;
            } catch (IllegalStateException failed) {
                return credit(id);
            }
        }

        @Locked(KEY)
        Mono<Void> widened(int id) {
            return creditNumber(id).then(creditBoxed((long) id));
        }

        @Locked(KEY)
        Mono<Void> unboxed(Long id) {
            return creditNumber(id);
        }

        @Locked(KEY)
        Mono<Void> boxedShort(short id) {
            return creditAny(id);
        }

        @Locked(KEY)
        Mono<Void> unboxedShort(Short id) {
            return creditNumber(id);
        }

        @Locked(KEY)
        Mono<Void> castAndUnboxed(Object id) {
            return creditNumber((Long) id);
        }

        @Locked(KEY)
        Mono<Void> inTheSlotOfAnEarlierVariable(String id, List<String> notes) {
            for (String note : notes) {
                Objects.requireNonNull(note);
            }
            final String account = id;
            try {
                return notes.isEmpty() ? Mono.empty() : credit(account);
            } catch (IllegalStateException failed) {
                return credit(account);
            }
        }

        @Locked(KEY)
        Mono<Void> changedOnlyWhereTheCallIsNotReached(String id, String to) {
            if (id.isEmpty()) {
                id = to;
                return Mono.error(new IllegalArgumentException(id));
            }
            return credit(id);
        }

        @Locked(KEY)
        Mono<Void> inALambdaInAClass(String id) {
            return Mono.defer(new Supplier<Mono<Void>>() {
                @Override
                public Mono<Void> get() {
                    return Mono.defer(() -> credit(id)).then(again(id));
                }

                private Mono<Void> again(String account) {
                    return credit(account);
                }
            });
        }

        @Locked(KEY)
        Mono<Void> inAClassInAClass(String id) {
            return Mono.defer(new Supplier<Mono<Void>>() {
                @Override
                public Mono<Void> get() {
                    return Mono.defer(new Supplier<Mono<Void>>() {
                        @Override
                        public Mono<Void> get() {
                            return credit(id);
                        }
                    });
                }
            });
        }

        @Locked(KEY)
        Mono<Void> thisReplacedByTheProxy(String id, String to, Accounts proxy) {
            Accounts accounts = this;
            if (proxy != null) {
                accounts = proxy;
            }
            return accounts.credit(to);
        }

        @Locked("'all'")
        Mono<Void> keyThatReadsNoArgument(Flux<String> ids) {
            return ids.concatMap(this::creditUnderOneKey).then();
        }

        private Mono<Void> second(long amount, String account) {
            return credit(account);
        }
    }

    static class PartlySuppressed extends Accounts {

        @Locked(value = KEY, suppressWarnings = "self-call")
        Mono<Void> deposit(String id) {
            return Mono.just(id).flatMap(this::credit);
        }

        @Locked(KEY)
        Mono<Void> transfer(String id, String to) {
            return credit(to);
        }
    }

    static class SuppressedWithAnotherKey extends Accounts {

        @Locked(value = KEY, suppressWarnings = "self-call")
        Mono<Void> pay(String id, String sku) {
            return Mono.just(id).flatMap(this::credit).then(reserve(sku));
        }

        @Locked("'account:' + #sku")
        Mono<Void> reserve(String sku) {
            return addOne();
        }
    }

    abstract static class Bank extends Accounts {

        abstract Mono<Void> transfer(String id, String to);
    }

    static class WithBothKeys extends Bank {

        @Override
        @Locked(keys = {KEY, "'account:' + #to"})
        Mono<Void> transfer(String id, String to) {
            return credit(to);
        }
    }

    static class ThroughTheProxy extends Bank {

        @Autowired @Lazy
        private ThroughTheProxy self;

        @Override
        @Locked(KEY)
        Mono<Void> transfer(String id, String to) {
            return self.credit(to);
        }
    }

    static class WithAnotherBean extends Bank {

        @Autowired
        private Accounts accounts;

        @Override
        @Locked(KEY)
        Mono<Void> transfer(String id, String to) {
            return accounts.credit(to);
        }

        @Override
        int balance() {
            return accounts.balance();
        }
    }

    static class WithTheSameLock extends Bank {

        @Override
        @Locked("'account:' + #to")
        Mono<Void> transfer(String id, String to) {
            return credit(to);
        }
    }

    static class SuppressedOnTheCaller extends Bank {

        @Override
        @Locked(value = KEY, suppressWarnings = "self-call")
        Mono<Void> transfer(String from, String id) {
            return Mono.just(id).flatMap(this::credit);
        }
    }

    static class SuppressedOnTheCalled extends Bank {

        @Override
        @Locked("'account:' + #to")
        Mono<Void> transfer(String id, String to) {
            return Mono.just(to).flatMap(this::book);
        }

        @Locked(value = KEY, suppressWarnings = "self-call")
        Mono<Void> book(String id) {
            return addOne();
        }
    }

    static class WithPlainMethod extends Bank {

        @Override
        @Locked("'account:' + #to")
        Mono<Void> transfer(String id, String to) {
            return Mono.just(to).flatMap(account -> addOne());
        }
    }
}
