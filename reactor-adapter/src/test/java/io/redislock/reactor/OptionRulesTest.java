package io.redislock.reactor;

import static io.redislock.testsupport.Await.PATIENCE;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.lettuce.core.RedisClient;
import io.redislock.LockOptions;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.support.FaultyLockStore;
import io.redislock.reactor.support.VirtualTime;
import io.redislock.test.internal.ReactorClock;
import io.redislock.testsupport.EmbeddedRedis;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Deque;
import java.util.EnumSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.test.scheduler.VirtualTimeScheduler;

/**
 * Every option says here whether a lease may serve a call that has it, and whether Redlock accepts it. The checks are
 * written by hand in {@code HeldLease.serves}, {@code HolderRelease.handOnTo},
 * {@code ReentrantJoinAndDeadlockCheck.findReasonNotToJoin} and {@code QuorumLockStore.whyUnsupported}, so a new option
 * must be considered in each.
 */
class OptionRulesTest {

    private static final LockOptions PLAIN = LockOptions.defaults().commandTimeout(ofSeconds(20));
    private static final Deque<AutoCloseable> OPENED = new ArrayDeque<>();

    private static ReactiveRedisLocks redlock;

    private final FaultyLockStore store = new FaultyLockStore(new ReactorClock());
    private final Queue<Runnable> eventLoop = new ArrayDeque<>();
    private final ReactiveRedisLocks locks = StoreLocks.on(
            (LockStore) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {LockStore.class},
                    (proxy, method, arguments) -> method.getName().equals("afterwards")
                            ? eventLoop.add((Runnable) arguments[2]) : method.invoke(store, arguments)),
            new ReactorClock(), PLAIN);

    enum Allows {
        /** A call with the option takes a lease that was acquired for a call without it. */
        OTHERS_LEASE,
        /** A holder with the option hands its lease off to a caller that has it too. */
        HAND_OFF,
        /** A reentrant call with the option joins a lease without it. */
        JOINING,
        REDLOCK
    }

    record Rule(String option, UnaryOperator<LockOptions> set, Set<Allows> allows) {

        static Rule except(String option, UnaryOperator<LockOptions> set, Allows... refused) {
            Set<Allows> allows = EnumSet.allOf(Allows.class);
            allows.removeAll(List.of(refused));
            return new Rule(option, set, allows);
        }

        @Override
        public String toString() {
            return option;
        }
    }

    static Stream<Rule> rules() {
        return Stream.of(
                Rule.except("name", options -> options.name("other")),
                Rule.except("retry", options -> options.retry(1_000, ofSeconds(1))),
                Rule.except("maxRetryDelay", options -> options.maxRetryDelay(ofSeconds(1))),
                Rule.except("jitter", options -> options.jitter(0)),
                Rule.except("waitAtMost", options -> options.waitAtMost(PATIENCE)),
                Rule.except("noWait", LockOptions::noWait),
                Rule.except("commandTimeout", options -> options.commandTimeout(ofSeconds(25))),
                Rule.except("finishOnCancel", LockOptions::finishOnCancel),
                Rule.except("stopOnCancel", LockOptions::stopOnCancel),
                Rule.except("exclusive", LockOptions::exclusive),
                Rule.except("reentrant", LockOptions::reentrant),
                Rule.except("aroundWork", LockOptions::aroundWork),
                Rule.except("expiry", options -> options.expiry(ofSeconds(40)), Allows.OTHERS_LEASE),
                Rule.except("autoRenew", options -> options.autoRenew(ofSeconds(90)), Allows.OTHERS_LEASE),
                Rule.except("noRenewal", LockOptions::noRenewal, Allows.OTHERS_LEASE),
                Rule.except("holdAtLeast", options -> options.holdAtLeast(ofSeconds(1)),
                        Allows.OTHERS_LEASE, Allows.HAND_OFF),
                Rule.except("holdAfter", options -> options.holdAfter(ofSeconds(1)),
                        Allows.OTHERS_LEASE, Allows.HAND_OFF),
                Rule.except("readLock", LockOptions::readLock, Allows.OTHERS_LEASE, Allows.HAND_OFF),
                Rule.except("replicas", options -> options.replicas(1),
                        Allows.OTHERS_LEASE, Allows.JOINING, Allows.REDLOCK),
                Rule.except("connectedReplicas", LockOptions::connectedReplicas,
                        Allows.OTHERS_LEASE, Allows.JOINING, Allows.REDLOCK),
                Rule.except("fenced", LockOptions::fenced, Allows.values()),
                Rule.except("permits", options -> options.permits(1), Allows.values()));
    }

    @BeforeAll
    static void start() {
        redlock = ReactiveRedisLocks.redlock(Stream.generate(() -> opened(EmbeddedRedis.start())).limit(3)
                .map(server -> opened(RedisClient.create(server.uri()))).toList());
        OPENED.push(() -> redlock.close().block(PATIENCE));
    }

    @BeforeEach
    void virtualTime() {
        VirtualTime.install();
        store.watching(true); // a lease is handed off only while its key is tracked
    }

    @AfterEach
    void realTime() {
        locks.close().subscribe();
        VirtualTimeScheduler.reset();
    }

    @AfterAll
    static void end() throws Exception {
        while (!OPENED.isEmpty()) {
            OPENED.pop().close();
        }
    }

    @Test
    void everyOptionHasARule() {
        assertThat(rules().map(Rule::option)).containsExactlyInAnyOrderElementsOf(
                Arrays.stream(LockOptions.class.getMethods()).filter(method -> !Modifier.isStatic(method.getModifiers())
                        && method.getReturnType() == LockOptions.class).map(Method::getName).toList());
    }

    @ParameterizedTest
    @MethodSource("rules")
    void optionAllowsWhatItsRuleSays(Rule rule) {
        LockOptions options = rule.set.apply(PLAIN);
        Set<Allows> found = EnumSet.noneOf(Allows.class);
        if (HeldLease.serves(PLAIN.aroundWork(), options.aroundWork())) {
            found.add(Allows.OTHERS_LEASE);
        }
        if (handsOff(options.waitAtMost(PATIENCE))) {
            found.add(Allows.HAND_OFF);
        }
        if (locks.withLock("joined", outer -> locks.withLock("joined", options.reentrant(), inner -> Mono.just(true)))
                .onErrorReturn(IllegalStateException.class, false).toFuture().getNow(false)) {
            found.add(Allows.JOINING);
        }
        if (catchThrowable(() -> redlock.acquire("key", options)) == null) {
            found.add(Allows.REDLOCK);
        }

        assertThat(found).isEqualTo(rule.allows);
    }

    /** The next holder then needs no acquisition. A reader may simply fit beside the first, with one of its own. */
    private boolean handsOff(LockOptions options) {
        Sinks.One<String> end = Sinks.one();
        locks.withLock("key", options, lock -> end.asMono()).subscribe();
        CompletableFuture<Integer> acquisitions = new CompletableFuture<>();
        locks.withLock("key", options, lock -> Mono.never().doFirst(() -> acquisitions.complete(store.acquisitions())))
                .onErrorComplete().subscribe();
        int before = store.acquisitions();
        boolean waits = !acquisitions.isDone();

        end.tryEmitValue("done");
        while (!eventLoop.isEmpty()) {
            eventLoop.remove().run();
        }

        return waits && acquisitions.getNow(0) == before;
    }

    private static <T extends AutoCloseable> T opened(T resource) {
        OPENED.push(resource);
        return resource;
    }
}
