package io.redislock.reactor.holding;

import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.EventLog;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.reactor.support.VirtualLocks;
import io.redislock.testsupport.Await;
import java.lang.ref.Reference;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.reactivestreams.Publisher;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

import static org.assertj.core.api.Assertions.assertThat;

/**
 * A renewed lock whose handle cannot be reached any more is released; one that is in use, or will be released, is not.
 * In virtual time on a store in memory, so that no lease is lost while garbage is collected.
 */
@Tag("slow")
@Tag("versions")
class DroppedHandleTest {

    private static final LockOptions RENEWED = LockOptions.defaults().autoRenew(Duration.ofHours(1));
    /** Long enough for one renewal. */
    private static final Duration PERIOD = RENEWED.expiry().dividedBy(3);
    private static final int MANY_RENEWALS = 7;

    private final EventLog events = new EventLog();
    private final VirtualLocks virtual = new VirtualLocks(events);
    private final ReactiveRedisLocks locks = virtual.locks;
    private final LoggedLines log = new LoggedLines();

    @AfterEach
    void realTime() {
        log.close();
        virtual.close();
    }

    /** Ways to be left without the handle at once. */
    static Stream<Arguments> waysToDropIt() {
        return Stream.of(
                way("result ignored", Mono::then),
                way("only the value kept", acquired -> acquired.map(RedisLock::value)),
                way("used, and then forgotten", acquired -> acquired.flatMap(lock -> lock.extend(RENEWED.expiry()))));
    }

    private static Arguments way(String name, Function<Mono<RedisLock>, Mono<?>> dropping) {
        return Arguments.argumentSet(name, dropping);
    }

    @ParameterizedTest
    @MethodSource("waysToDropIt")
    void handleThatWasNeverKeptIsReleasedAndLogged(Function<Mono<RedisLock>, Mono<?>> dropping) {
        dropping.apply(locks.acquire("key", RENEWED)).block();

        awaitReleasedAsDropped();
    }

    @Test
    void handleThatIsForgottenAfterManyRenewalsIsReleasedAndLogged() {
        RedisLock[] kept = {locks.acquire("key", RENEWED).block()};
        renewManyTimes();
        assertThat(virtual.store.value("key")).isPresent();

        kept[0] = null;

        awaitReleasedAsDropped();
    }

    @Test
    void handleThatAZipWithAnEmptyPartnerDropsIsReleasedAndLogged() {
        Sinks.Empty<Void> partner = Sinks.empty();
        Mono.zip(locks.acquire("key", RENEWED), partner.asMono()).subscribe();
        renewManyTimes();
        assertThat(virtual.store.value("key")).isPresent();

        partner.tryEmitEmpty();

        awaitReleasedAsDropped();
    }

    /** The lease keeps the context of its call, which therefore must not lead to the caller's subscriber. */
    @Test
    void handleThatOnlyItsSubscriberKeepsIsReleasedAndLogged() {
        locks.acquire("key", RENEWED).concatWith(Mono.never()).collectList().subscribe();

        awaitReleasedAsDropped();
    }

    @Test
    void handleThatOnlyTheSubscriberOfEndedWorkKeepsIsReleasedAndLogged() {
        locks.withLock("outer", RENEWED, outer -> locks.acquire("key", RENEWED)).concatWith(Mono.never()).collectList()
                .subscribe();

        awaitReleasedAsDropped(2);
    }

    @Test
    void handleThatIsKeptIsNotDropped() {
        RedisLock lock = locks.acquire("key", RENEWED).block();

        renewManyTimes();

        assertThat(lock.state()).isEqualTo(LockState.HELD);
        assertThat(lock.release().block()).isTrue();
        assertThat(log.naming("key")).isEmpty();
        Reference.reachabilityFence(lock);
    }

    @Test
    void whatAHandleReturnsKeepsIt() {
        Mono<Boolean> release = locks.acquire("key", RENEWED).map(RedisLock::release).block();
        Mono<Boolean> extension = locks.acquire("second", RENEWED).map(lock -> lock.extend(PERIOD)).block();

        renewManyTimes();

        assertThat(release.block()).isTrue();
        assertThat(extension.block()).isTrue();
        assertThat(log.naming("key")).isEmpty();
        assertThat(log.naming("second")).isEmpty();
    }

    @Test
    void lockInUseIsNotDropped() {
        Sinks.Empty<Void> end = Sinks.empty();
        Map<String, Publisher<?>> uses = uses(end.asMono());
        uses.put("flatMap", locks.acquire("flatMap", RENEWED).flatMap(lock -> end.asMono().then(lock.release())));
        uses.values().forEach(use -> Flux.from(use).subscribe());

        renewManyTimes();

        assertThat(uses.keySet()).allMatch(key -> virtual.store.value(key).isPresent());
        end.tryEmitEmpty();
        assertReleasedByTheirUse(uses);
    }

    @Test
    void lockInUseThatOnlyItsDisposableReachesIsNotDropped() {
        Map<String, Publisher<?>> uses = uses(Mono.never());
        List<Disposable> working = uses.values().stream().map(use -> Flux.from(use).subscribe()).toList();

        renewManyTimes();

        assertThat(uses.keySet()).allMatch(key -> virtual.store.value(key).isPresent());
        working.forEach(Disposable::dispose);
        assertReleasedByTheirUse(uses);
    }

    /** By key: uses with this work, which does not know its lock. */
    private Map<String, Publisher<?>> uses(Mono<Void> work) {
        Map<String, Publisher<?>> uses = new HashMap<>();
        uses.put("withLock", locks.withLock("withLock", RENEWED, lock -> work));
        uses.put("withLockMany", locks.withLockMany("withLockMany", RENEWED, lock -> work));
        uses.put("Mono.usingWhen",
                Mono.usingWhen(locks.acquire("Mono.usingWhen", RENEWED), lock -> work, RedisLock::release));
        uses.put("Flux.usingWhen",
                Flux.usingWhen(locks.acquire("Flux.usingWhen", RENEWED), lock -> work, RedisLock::release));
        return uses;
    }

    private void assertReleasedByTheirUse(Map<String, Publisher<?>> uses) {
        assertThat(uses.keySet()).allMatch(key -> virtual.store.value(key).isEmpty());
        assertThat(uses.keySet()).flatMap(log::naming).isEmpty();
        assertThat(events.names()).doesNotContain("suspect").noneMatch(name -> name.startsWith("lost"));
    }

    private void renewManyTimes() {
        int before = virtual.store.prolongations();
        for (int renewal = 0; renewal < MANY_RENEWALS; renewal++) {
            System.gc();
            virtual.pass(PERIOD);
        }
        assertThat(virtual.store.prolongations() - before).isGreaterThanOrEqualTo(MANY_RENEWALS);
    }

    private void awaitReleasedAsDropped() {
        awaitReleasedAsDropped(1);
    }

    private void awaitReleasedAsDropped(int releasesOfAllKeys) {
        Await.until("the dropped lock is released", () -> {
            System.gc();
            virtual.pass(PERIOD);
            return virtual.store.value("key").isEmpty();
        });
        assertThat(virtual.store.releases()).isEqualTo(releasesOfAllKeys);
        assertThat(events.names()).endsWith("released").noneMatch(name -> name.startsWith("lost"));
        assertThat(log.naming("key")).singleElement().asString().contains("WARN").contains("dropped without a release");
    }
}
