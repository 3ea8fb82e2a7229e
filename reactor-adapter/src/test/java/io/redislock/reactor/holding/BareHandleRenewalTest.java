package io.redislock.reactor.holding;

import io.micrometer.observation.ObservationRegistry;
import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.micrometer.ObservedLocks;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.reactor.support.PlainDecorator;
import io.redislock.reactor.support.VirtualLocks;
import io.redislock.testsupport.Await;
import java.io.IOException;
import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

import static org.assertj.core.api.Assertions.assertThat;

/** A bare handle is renewed unless its call names an expiry. Every expiry here equals the library's default. */
class BareHandleRenewalTest {

    private static final Duration EXPIRY = LockOptions.defaults().expiry();
    private static final Duration HOUR = Duration.ofHours(1);

    private final VirtualLocks virtual = new VirtualLocks();
    private final ReactiveRedisLocks locks = virtual.locks;
    private final LoggedLines log = new LoggedLines();

    enum Defaults {
        OF_THE_LIBRARY(virtual -> virtual.locks),
        OF_THE_BUILDER(virtual -> virtual.locksWith(LockOptions.defaults().expiry(EXPIRY))),
        FORWARDED(virtual -> new PlainDecorator(virtual.locksWith(LockOptions.defaults().expiry(EXPIRY)))),
        CONSTANT_OF_A_DECORATOR(virtual -> {
            LockOptions constant = LockOptions.defaults().expiry(EXPIRY);
            return decorate(virtual.locks, () -> constant);
        }),
        DERIVED_BY_A_DECORATOR(virtual -> decorate(virtual.locks, () -> virtual.locks.defaults().expiry(EXPIRY))),
        OF_TWO_DECORATORS(virtual -> {
            ReactiveRedisLocks inner = decorate(virtual.locks, () -> LockOptions.defaults().expiry(EXPIRY));
            return decorate(inner, () -> inner.defaults().expiry(EXPIRY));
        }),
        BEHIND_AN_OBSERVER(virtual -> new ObservedLocks(bypassingDecorator(virtual.locks), ObservationRegistry.NOOP));

        private final Function<VirtualLocks, ReactiveRedisLocks> locks;

        Defaults(Function<VirtualLocks, ReactiveRedisLocks> locks) {
            this.locks = locks;
        }
    }

    enum Call {
        PLAIN(true, locks -> locks.acquire("key")),
        OR_FAIL(true, locks -> locks.acquireOrFail("key")),
        WITH_THE_DEFAULTS(true, locks -> locks.acquire("key", locks.defaults())),
        NO_WAIT(true, locks -> locks.acquireOrFail("key", locks.defaults().noWait())),
        WITH_THE_LIBRARYS_DEFAULTS(true, locks -> locks.acquire("key", LockOptions.defaults())),
        READ_LOCK(true, locks -> locks.acquire("key", locks.defaults().readLock())),
        PERMIT(true, locks -> locks.acquire("key", locks.defaults().permits(1).fenced())),
        INSIDE_WORK(true, locks -> locks.withLock("outer", outer -> locks.acquire("key"))),
        EXPIRY_AND_MAXIMUM_HOLD(true, locks -> locks.acquire("key", locks.defaults().expiry(EXPIRY).autoRenew(HOUR))),
        NAMED(false, locks -> locks.acquire("key", locks.defaults().expiry(EXPIRY))),
        NAMED_FIRST(false, locks -> locks.acquireOrFail("key", locks.defaults().expiry(EXPIRY).noWait())),
        NAMED_FROM_SCRATCH(false, locks -> locks.acquire("key", LockOptions.defaults().expiry(EXPIRY))),
        NAMED_READ_LOCK(false, locks -> locks.acquire("key", locks.defaults().readLock().expiry(EXPIRY))),
        FOUR_ARGUMENTS(false, locks -> locks.acquire("key", EXPIRY, 0, EXPIRY)),
        NO_RENEWAL(false, locks -> locks.acquire("key", locks.defaults().noRenewal()));

        private final boolean renewed;
        private final Function<ReactiveRedisLocks, Mono<RedisLock>> acquisition;

        Call(boolean renewed, Function<ReactiveRedisLocks, Mono<RedisLock>> acquisition) {
            this.renewed = renewed;
            this.acquisition = acquisition;
        }
    }

    @AfterEach
    void close() {
        virtual.close();
        log.close();
    }

    /** Options from scratch that equal what a decorator builds on each call cannot be told from its defaults. */
    static Stream<Arguments> callsOnAllDefaults() {
        List<Defaults> builtAnew = List.of(Defaults.DERIVED_BY_A_DECORATOR, Defaults.OF_TWO_DECORATORS,
                Defaults.BEHIND_AN_OBSERVER);
        return Stream.of(Defaults.values()).flatMap(defaults -> Stream.of(Call.values())
                .filter(call -> call != Call.NAMED_FROM_SCRATCH || !builtAnew.contains(defaults))
                .map(call -> Arguments.of(defaults, call)));
    }

    @ParameterizedTest
    @MethodSource("callsOnAllDefaults")
    void onlyTheCallsOwnExpiryMakesAFixedLease(Defaults defaults, Call call) {
        RedisLock lock = call.acquisition.apply(defaults.locks.apply(virtual)).block();

        virtual.pass(Duration.ofSeconds(95));

        assertThat(lock.isAcquired()).isEqualTo(call.renewed);
        assertThat(locks.take("key", "rival", EXPIRY).block()).isEqualTo(!call.renewed);
        assertThat(lock.release().block()).isEqualTo(call.renewed);
    }

    @Test
    void callWithoutOptionsIsRenewedBehindAnyDecorator() {
        ReactiveRedisLocks decorated = bypassingDecorator(locks);
        List<RedisLock> held = List.of(decorated.acquire("a").block(), decorated.acquireOrFail("b").block());

        virtual.pass(Duration.ofSeconds(35));

        assertThat(held).allMatch(RedisLock::isAcquired);
    }

    @Test
    void defaultsStillEqualTheOptionsThatWereGiven() {
        LockOptions given = LockOptions.defaults().expiry(HOUR);

        assertThat(virtual.locksWith(given).defaults()).isEqualTo(given).hasSameHashCodeAs(given);
    }

    @Test
    void textTellsANamedExpiryFromThatOfTheDefaults() {
        LockOptions given = LockOptions.defaults().expiry(HOUR);

        assertThat(given.noWait().toString()).contains("expiry=PT1H (named), ");
        assertThat(virtual.locksWith(given).defaults().noWait().toString()).contains("expiry=PT1H, ");
    }

    @Test
    void noRenewalInTheDefaultsApplies() {
        RedisLock lock = virtual.locksWith(LockOptions.defaults().noRenewal()).acquire("key").block();

        virtual.pass(EXPIRY);

        assertThat(lock.loss()).hasValue(LockLoss.EXPIRED);
        assertThat(log.naming("key")).singleElement().asString().contains("not renewed", "expiry", "noRenewal()");
    }

    @Test
    void renewalEndsAfterAnHour() {
        RedisLock lock = locks.acquire("key").block();

        virtual.pass(HOUR);
        assertThat(lock.isAcquired()).isTrue();
        virtual.pass(EXPIRY);

        assertThat(lock.loss()).hasValue(LockLoss.EXPIRED);
        assertThat(virtual.store.value("key")).isEmpty();
        assertThat(log.naming("key")).singleElement().asString().contains("WARN", "an hour", "autoRenew");
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 60})
    void extensionDoesNotEndTheRenewal(int seconds) {
        RedisLock lock = locks.acquire("key").block();

        assertThat(lock.extend(Duration.ofSeconds(seconds)).block()).isTrue();
        virtual.pass(Duration.ofMinutes(5));

        assertThat(lock.release().block()).isTrue();
    }

    @Test
    void hourCutsNeitherAnExtensionNorALongerDefaultExpiry() {
        RedisLock extended = locks.acquire("extended").delayUntil(lock -> lock.extend(HOUR.multipliedBy(3))).block();
        RedisLock lasting = virtual.locksWith(LockOptions.defaults().expiry(HOUR.multipliedBy(3))).acquire("long")
                .block();

        virtual.pass(Duration.ofMinutes(170));

        assertThat(List.of(extended, lasting)).allMatch(lock -> lock.release().block());
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void waiterThatInheritsAnAttemptKeepsItsOwnRule(boolean renewed) {
        LockOptions named = locks.defaults().expiry(EXPIRY);
        virtual.store.latency(Duration.ofMillis(100));
        CompletableFuture<RedisLock> first = locks.acquire("key", renewed ? named : locks.defaults()).toFuture();
        CompletableFuture<RedisLock> heir = locks.acquire("key", renewed ? locks.defaults() : named).toFuture();
        first.cancel(false);

        virtual.pass(Duration.ofSeconds(35));

        assertThat(virtual.store.acquisitions()).isOne();
        assertThat(heir.join().isAcquired()).isEqualTo(renewed);
    }

    @Test
    void handleIsRenewedOnItsWayToReactorsUsingWhen() {
        CompletableFuture<Boolean> held = Mono.usingWhen(locks.acquire("key").delayElement(Duration.ofSeconds(35)),
                lock -> Mono.just(lock.isAcquired()), RedisLock::release).toFuture();

        virtual.pass(Duration.ofSeconds(35));

        assertThat(held).isCompletedWithValue(true);
    }

    @Test
    void revocationEndsTheRenewal() {
        RedisLock lock = locks.acquire("key").block();

        locks.revoke("key").block();
        virtual.pass(EXPIRY.plusMillis(1));

        assertThat(virtual.store.value("key")).isEmpty();
        assertThat(lock.isRevoked()).isTrue();
    }

    @Test
    void drainDoesNotWaitForARenewedHandle() {
        ReactiveRedisLocks draining = virtual.configured(builder -> { });
        RedisLock lock = draining.acquire("key").block();
        virtual.pass(Duration.ofSeconds(35));

        assertThat(draining.close().toFuture()).isCompleted();
        assertThat(lock.loss()).hasValue(LockLoss.CLOSED);
        assertThat(virtual.store.value("key")).isEmpty();
    }

    @Test
    @Tag("slow")
    void garbageCollectionOnlyStopsTheRenewalAndWarnsOnceForMany() {
        List<RedisLock> handles = new ArrayList<>();
        Stream.<UnaryOperator<LockOptions>>of(plain -> plain, LockOptions::readLock, plain -> plain.permits(1))
                .map(kind -> kind.apply(locks.defaults()))
                .forEach(options -> handles.add(locks.acquire("key" + handles.size(), options).block()));
        virtual.pass(Duration.ofSeconds(35));
        List<WeakReference<RedisLock>> dropped = handles.stream().map(WeakReference::new).toList();
        handles.clear();
        Await.until("the handles are collected", () -> {
            System.gc();
            return dropped.stream().allMatch(handle -> handle.refersTo(null));
        });
        int renewals = virtual.store.prolongations();

        virtual.pass(Duration.ofSeconds(19));
        assertThat(locks.holds()).hasSize(3);
        assertThat(log.with("WARN")).satisfiesExactly(
                first -> assertThat(first).contains("garbage collected", "no longer renewed", "take()"),
                rest -> assertThat(rest).contains("2 more"));
        virtual.pass(Duration.ofSeconds(12));

        assertThat(virtual.store.prolongations()).isEqualTo(renewals);
        assertThat(virtual.store.releases()).isZero();
        assertThat(Stream.of("key0", "key1", "key2")).allMatch(key -> locks.take(key, "rival", EXPIRY).block());
    }

    @Test
    void contextThatLeadsToAForgottenHandleDoesNotKeepItRenewed() {
        List<WeakReference<RedisLock>> forgotten = IntStream.range(0, 100).mapToObj(index -> {
            List<RedisLock> attributes = new ArrayList<>();
            return new WeakReference<>(locks.acquire("key" + index).doOnNext(attributes::add)
                    .contextWrite(Context.of("attributes", attributes)).block());
        }).toList();
        RedisLock fixed = locks.acquire("fixed", locks.defaults().noRenewal()).block();
        Await.until("the handles are collected", () -> {
            System.gc();
            return forgotten.stream().allMatch(handle -> handle.refersTo(null));
        });

        virtual.pass(Duration.ofSeconds(45));

        assertThat(locks.holds()).isEmpty();
        assertThat(fixed.loss()).hasValue(LockLoss.EXPIRED);
        assertThat(log.with("WARN")).filteredOn(line -> line.contains("EXPIRED")).satisfiesExactlyInAnyOrder(
                first -> assertThat(first).contains("\"key", "garbage collected").doesNotContain("more"),
                rest -> assertThat(rest).contains("99 more"),
                other -> assertThat(other).contains("\"fixed\"", "not renewed"));
    }

    @ParameterizedTest
    @Tag("slow")
    @CsvSource({"withLock, true", "withLock, false", "withLocks, true", "withLocks, false", "usingWhen, true",
        "usingWhenMany, true"})
    void handleThatHasJoinedALeaseRenewsItUntilItIsCollected(String outer, boolean read) {
        LockOptions options = read ? locks.defaults().readLock() : locks.defaults().reentrant();
        List<RedisLock> handles = new ArrayList<>();
        Mono<RedisLock> acquire = locks.acquire("key", options).doOnNext(handles::add);
        // The pipeline of this usingWhen still refers to the handle that its resource has dropped.
        Mono<Void> work = acquire.then(Mono.usingWhen(acquire.delayUntil(lock -> Mono.error(new IOException())),
                lock -> Mono.<Void>empty(), RedisLock::release)).onErrorComplete(IOException.class);
        (switch (outer) {
            case "withLock" -> locks.withLock("key", options, lock -> work);
            case "withLocks" -> locks.withLocks(List.of("key"), options, all -> work);
            case "usingWhen" -> RedisLock.usingWhen(locks.acquireOrFail("key", options), lock -> work);
            default -> RedisLock.usingWhenMany(locks.acquireOrFail("key", options), lock -> work).then();
        }).block();

        while (!handles.isEmpty()) {
            virtual.pass(Duration.ofSeconds(35));
            assertThat(locks.query("key").block()).isNotNull();
            WeakReference<RedisLock> dropped = new WeakReference<>(handles.remove(0));
            Await.until("the handle is collected", () -> {
                System.gc();
                return dropped.refersTo(null);
            });
        }
        virtual.pass(Duration.ofSeconds(31));

        assertThat(log.with("garbage collected without")).hasSize(1);
        assertThat(virtual.store.releases()).isZero();
        assertThat(locks.take("key", "rival", EXPIRY).block()).isTrue();
    }

    private static ReactiveRedisLocks decorate(ReactiveRedisLocks locks, Supplier<LockOptions> defaults) {
        return new PlainDecorator(locks) {
            @Override
            public LockOptions defaults() {
                return defaults.get();
            }
        };
    }

    /** No code of {@code ForwardingLocks} sees its acquisitions. */
    private static ReactiveRedisLocks bypassingDecorator(ReactiveRedisLocks locks) {
        return new PlainDecorator(locks) {
            @Override
            public LockOptions defaults() {
                return super.defaults().expiry(EXPIRY);
            }

            @Override
            public Mono<RedisLock> acquire(String key, LockOptions options) {
                return delegate().acquire(key, options);
            }

            @Override
            public Mono<RedisLock> acquireOrFail(String key, LockOptions options) {
                return delegate().acquireOrFail(key, options);
            }
        };
    }
}
