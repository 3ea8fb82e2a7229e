package io.redislock.examples.pipelines;

import static io.redislock.testsupport.RecipeEvent.CALLER_TIMEOUT;
import static io.redislock.testsupport.RecipeEvent.DISCONNECT;
import static io.redislock.testsupport.RecipeEvent.HANGING_STEP;
import static io.redislock.testsupport.RecipeEvent.LOSS;
import static io.redislock.testsupport.RecipeEvent.SHUTDOWN;
import static io.redislock.testsupport.RecipeEvent.SIBLING_FAILURE;
import static io.redislock.testsupport.RecipeEvent.SOURCE_FAILURE;
import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.LockListener;
import io.redislock.LockLoss;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.examples.pipelines.KeyedEvents.Event;
import io.redislock.examples.pipelines.KeyedEvents.Outcome;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RecipeEvent;
import io.redislock.testsupport.Step;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** Takes each pattern through each event. Without the starter, a disconnect is a plain cancel. */
@Tag("slow")
class PatternRecipesTest {

    private static final EmbeddedRedis SERVER = EmbeddedRedis.start();
    private static final RedisClient CLIENT = RedisClient.create(SERVER.uri());
    private static final StatefulRedisConnection<String, String> CONNECTION = CLIENT.connect();
    private static final LockOptions PATIENT = OnRedis.patient(LockOptions.defaults());

    private final RedisCommands<String, String> redis = CONNECTION.sync();
    private final List<LockLoss> losses = new CopyOnWriteArrayList<>();
    private final ReactiveRedisLocks other = instance().defaults(PATIENT).build();
    private final Step step = new Step();
    /** The source or the sibling that fails. */
    private final Step neighbor = new Step();
    private final Sinks.Empty<Void> timeIsUp = Sinks.empty();
    private ReactiveRedisLocks locks;
    private RecipeEvent event;

    enum Recipe { KEYED_EVENTS, FIRST_FREE, IMPORT, COOLDOWN, ACROSS_REQUESTS }

    static Stream<Arguments> cases() {
        return Stream.of(Recipe.values()).flatMap(recipe -> Stream.of(RecipeEvent.values())
                .map(event -> Arguments.of(recipe, event)));
    }

    @AfterEach
    void close() {
        step.finish();
        Mono.when(locks.close(), other.close()).block(Await.PATIENCE);
        redis.flushall();
    }

    @AfterAll
    static void stopRedis() {
        CLIENT.close();
        SERVER.close();
    }

    @ParameterizedTest
    @MethodSource("cases")
    void recipeKeepsItsPromise(Recipe recipe, RecipeEvent event) {
        this.event = event;
        locks = instance()
                .defaults(event == HANGING_STEP ? PATIENT.autoRenew(Duration.ofSeconds(2)) : PATIENT)
                .drainTimeout(recipe == Recipe.KEYED_EVENTS ? Await.PATIENCE : Duration.ofMillis(100)).build();

        switch (recipe) {
            case KEYED_EVENTS -> eventFinishesUnlessItsLockEnds();
            case FIRST_FREE -> printingStopsAndFreesItsPrinter();
            case IMPORT -> nextImportRepeatsOnlyTheInterruptedBatch();
            case COOLDOWN -> cooldownLastsWhateverBecomesOfTheWork();
            case ACROSS_REQUESTS -> anotherInstanceExtendsAndReleases();
        }
    }

    private void eventFinishesUnlessItsLockEnds() {
        List<Outcome> outcomes = new CopyOnWriteArrayList<>();
        Event anna = new Event("anna", 1);
        Flux<Event> source = event == SOURCE_FAILURE ? Flux.just(anna).concatWith(neighbor.run().cast(Event.class))
                : event == SIBLING_FAILURE ? Flux.just(anna, new Event("ben", 1)) : Flux.just(anna);
        var events = new KeyedEvents(locks, locks.defaults(), next -> next == anna ? step.run() : neighbor.run());

        CompletableFuture<?> call = meet(events.process(source).doOnNext(outcomes::add).then(), "account:anna");

        if (event == HANGING_STEP || event == LOSS) {
            assertThat(call).succeedsWithin(Await.PATIENCE);
            assertThat(outcomes.get(0).failure()).containsInstanceOf(LockLostException.class);
            step.awaitCancelled(1);
        } else {
            Await.until("the stream has noticed", () -> event == SHUTDOWN || call.isDone() || !outcomes.isEmpty());
            assertThat(redis.exists("account:anna")).isOne();
            step.finish();
            step.awaitFinished(1);
            if (event == SHUTDOWN || event == SIBLING_FAILURE) {
                assertThat(call).succeedsWithin(Await.PATIENCE);
                assertThat(outcomes).contains(Outcome.done(anna));
            } else {
                assertFailed(call);
            }
        }
        awaitNo("account:anna");
        assertThat(new KeyedEvents(other, PATIENT, next -> Mono.empty()).process(Flux.just(anna))
                .blockLast(Await.PATIENCE)).isEqualTo(Outcome.done(anna));
    }

    private void printingStopsAndFreesItsPrinter() {
        redis.set("printer:1", "another");

        assertFailed(meet(withNeighbor(new ShortRecipes(locks, step.run()).print()), "printer:2"));

        step.awaitCancelled(1);
        awaitNo("printer:2", "printer:3");
        // The query is a round trip, after which any further acquisition would have been granted.
        Mono<?> holdsOneKey = other.query("printer:1").doOnNext(owner -> assertThat(other.holds()).hasSize(1));
        Mono<String> next = new ShortRecipes(other, holdsOneKey).print();
        assertThat(next.block(Await.PATIENCE)).isEqualTo("printed on printer:2");
        redis.set("printer:2", "another");
        redis.set("printer:3", "another");
        assertThat(next.block(Await.PATIENCE)).isEqualTo("all printers are busy");
    }

    @SuppressWarnings("deprecation") // reactive(): its successor came only with Lettuce 7.8
    private void nextImportRepeatsOnlyTheInterruptedBatch() {
        var first = new CheckpointedImport(locks, locks.defaults(), CONNECTION.reactive(), 3,
                batch -> batch == 2 ? step.run() : Mono.empty());

        assertFailed(meet(withNeighbor(first.run().then()), "import"));

        step.awaitCancelled(1);
        awaitNo("import");
        var next = new CheckpointedImport(other, PATIENT, CONNECTION.reactive(), 3, batch -> Mono.empty());
        assertThat(next.run().collectList().block(Await.PATIENCE)).containsExactly(2, 3);
    }

    private void cooldownLastsWhateverBecomesOfTheWork() {
        CompletableFuture<?> call = meet(withNeighbor(new ShortRecipes(locks, step.run()).remind("7")), "reminded:7");
        boolean cancelled = assertOnlyItsCallerStopsIt(call);

        Mono<Boolean> next = new ShortRecipes(other, Mono.empty()).remind("7");
        assertThat(next.block(Await.PATIENCE)).isEqualTo(event == LOSS);
        assertThat(redis.pttl("reminded:7")).isBetween(1L, 60_000L);
        redis.pexpire("reminded:7", 1);
        awaitNo("reminded:7");
        assertThat(next.repeat(1).collectList().block(Await.PATIENCE)).containsExactly(true, false);
        step.finish();
        assertThat(step.finished()).isEqualTo(cancelled ? 0 : 1);
        assertThat(losses).isEmpty();
    }

    /** The event meets the first request after it has the lock. */
    private void anotherInstanceExtendsAndReleases() {
        Mono<String> request = new ShortRecipes(locks, Mono.empty()).startEditing("7").delayUntil(owner -> step.run());
        assertOnlyItsCallerStopsIt(meet(withNeighbor(request), "editing:7"));

        ShortRecipes later = new ShortRecipes(other, Mono.empty());
        String owner = event == LOSS ? later.startEditing("7").block(Await.PATIENCE) : redis.get("editing:7");
        assertThat(later.startEditing("7").block(Await.PATIENCE)).isNull();
        assertThat(later.keepEditing("7", "a former owner").block(Await.PATIENCE)).isFalse();
        assertThat(later.stopEditing("7", "a former owner").block(Await.PATIENCE)).isFalse();
        assertThat(redis.ttl("editing:7")).isBetween(1L, 300L);
        redis.expire("editing:7", 100);
        assertThat(later.keepEditing("7", owner).block(Await.PATIENCE)).isTrue();
        assertThat(redis.ttl("editing:7")).isBetween(101L, 300L);
        assertThat(later.stopEditing("7", owner).block(Await.PATIENCE)).isTrue();
        assertThat(later.keepEditing("7", owner).block(Await.PATIENCE)).isFalse();
        assertThat(losses).isEmpty();
    }

    /** The locks know nothing of the work after a {@code take}. Returns whether the caller has cancelled it. */
    private boolean assertOnlyItsCallerStopsIt(CompletableFuture<?> call) {
        boolean cancels = event != HANGING_STEP && event != SHUTDOWN && event != LOSS;
        if (cancels) {
            assertFailed(call);
            step.awaitCancelled(1);
        }
        locks.close().block(Await.PATIENCE);
        assertThat(step.running()).isEqualTo(cancels ? 0 : 1);
        return cancels;
    }

    private Mono<?> withNeighbor(Mono<?> call) {
        return switch (event) {
            case SOURCE_FAILURE -> Flux.<Object>just(1).concatWith(neighbor.run()).concatMap(item -> call, 1).then();
            case SIBLING_FAILURE -> Mono.when(call, neighbor.run());
            default -> call;
        };
    }

    /** Starts the call, and lets the event happen during its work. */
    private CompletableFuture<?> meet(Mono<?> recipe, String key) {
        CompletableFuture<?> call = recipe.timeout(timeIsUp.asMono()).toFuture();
        step.awaitStarted(1);
        switch (event) {
            case CALLER_TIMEOUT -> timeIsUp.tryEmitEmpty();
            case SOURCE_FAILURE, SIBLING_FAILURE -> neighbor.fail(new ArithmeticException());
            case HANGING_STEP -> { }
            case DISCONNECT -> call.cancel(true);
            case SHUTDOWN -> locks.close().subscribe();
            case LOSS -> assertThat(redis.del(key)).isOne();
        }
        return call;
    }

    private void assertFailed(CompletableFuture<?> call) {
        if (event != DISCONNECT) {
            assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat().withCauseInstanceOf(
                    event == CALLER_TIMEOUT ? TimeoutException.class
                            : event == SOURCE_FAILURE || event == SIBLING_FAILURE ? ArithmeticException.class
                            : LockLostException.class);
        }
    }

    private ReactiveRedisLocks.Builder instance() {
        return ReactiveRedisLocks.builder(CLIENT).listener(new LockListener() {
            @Override
            public void lost(String name, String key, LockLoss reason, Duration heldFor) {
                losses.add(reason);
            }
        });
    }

    private void awaitNo(String... keys) {
        Await.until(List.of(keys) + " is gone", () -> redis.exists(keys) == 0);
    }
}
