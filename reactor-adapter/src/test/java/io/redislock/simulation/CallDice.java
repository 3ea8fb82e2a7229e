package io.redislock.simulation;

import static io.redislock.simulation.EventLoop.MILLI;
import static io.redislock.simulation.EventLoop.SECOND;

import io.redislock.LockOptions;
import io.redislock.simulation.Call.Form;
import io.redislock.simulation.Scenario.Feature;
import io.redislock.simulation.Scenario.Shape;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;

/** Draws calls from the features of a scenario. The name of a key says which kinds of lock are used on it. */
record CallDice(Scenario scenario, Dice dice) {

    static final String CLASHING = "clash";

    boolean sometimes(Feature feature) {
        return scenario.has(feature) && dice.oneIn(3);
    }

    String key() {
        return family() + (scenario.has(Feature.SEVERAL_KEYS) || scenario.has(Feature.NESTING) ? dice.nextInt(3) : 0);
    }

    private String family() {
        boolean only = scenario.shape() != Shape.MIXED;
        if (scenario.has(Feature.PERMITS) && (only || dice.oneIn(2))) {
            return "permits";
        }
        if (scenario.has(Feature.READERS) && (only || !dice.oneIn(4))) {
            return "rw";
        }
        return sometimes(Feature.CLASHING_KINDS) ? CLASHING : "lock";
    }

    Call call(Instance instance, Call outer) {
        if (outer != null && dice.oneIn(2)) {
            LockOptions options = dice.oneIn(4) ? options(outer.key()) : outer.options;
            return new Call(instance, form(), List.of(dice.oneOf(outer.keys)), options.reentrant(), outer);
        }
        if (sometimes(Feature.SEVERAL_KEYS)) {
            String family = family();
            int omitted = dice.nextInt(4);
            List<String> keys = IntStream.range(0, 3).filter(i -> i != omitted).mapToObj(i -> family + i).toList();
            LockOptions options = options(family);
            return new Call(instance, Form.WITH_LOCKS, keys, dice.oneIn(2) ? options.reentrant() : options, outer);
        }
        return call(instance, key(), outer);
    }

    Call call(Instance instance, String key, Call outer) {
        return new Call(instance, form(), List.of(key), options(key), outer);
    }

    /** Without a minimum hold, which would keep the key after grants that compute nothing, and so are not recorded. */
    Call flight(Instance instance) {
        String key = Cache.KEYS + dice.nextInt(2);
        return new Call(instance, Form.FLIGHT, List.of(key),
                options(key).holdAtLeast(Duration.ZERO).holdAfter(Duration.ZERO), null);
    }

    private Form form() {
        return sometimes(Feature.OTHER_FORMS)
                ? dice.oneOf(List.of(Form.WITH_LOCK_MANY, Form.CALLABLE, Form.ACQUIRE, Form.USING_WHEN))
                : Form.WITH_LOCK;
    }

    long work() {
        // Only long work shows how late a holder learns of a loss.
        boolean longWork = scenario.has(Feature.LONG_WORK) || scenario.losesData();
        if (longWork && dice.oneIn(12)) {
            return dice.between(500 * MILLI, 8 * SECOND);
        }
        return scenario.shape() == Shape.MIXED && dice.oneIn(8) ? 0
                : dice.between(scenario.work() / 4, scenario.work());
    }

    LockOptions options(String key) {
        LockOptions options = holding(waiting());
        boolean clashing = key.startsWith(CLASHING);
        if (key.startsWith("permits") || clashing && dice.oneIn(3)) {
            return options.permits(scenario.has(Feature.UNEQUAL_LIMITS) ? dice.nextInt(1, 6) : 3);
        }
        return (key.startsWith("rw") || clashing) && !dice.oneIn(4) ? options.readLock() : options;
    }

    private LockOptions waiting() {
        double jitter = scenario.has(Feature.JITTER) ? dice.oneOf(List.of(0.1, 0.5, 1.0)) : 0;
        LockOptions options = LockOptions.defaults().jitter(jitter).retry(Long.MAX_VALUE, dice.millis(150, 300));
        if (sometimes(Feature.BACKOFFS)) {
            options = options.retry(dice.oneIn(2) ? Long.MAX_VALUE : dice.nextInt(6), dice.millis(10, 500))
                    .maxRetryDelay(dice.millis(50, 2_000)).commandTimeout(dice.millis(150, 2_000));
        }
        if (sometimes(Feature.SHORT_WAITS)) {
            options = dice.oneIn(2) ? options.noWait() : options.waitAtMost(dice.millis(1, 2_000));
        }
        return options;
    }

    private LockOptions holding(LockOptions waiting) {
        LockOptions options = waiting.expiry(sometimes(Feature.EXPIRIES)
                ? dice.millis(400, scenario.expiry().toMillis()) : scenario.expiry());
        if (sometimes(Feature.MAX_HOLD)) {
            options = options.autoRenew(dice.millis(200, 3_000));
        } else if (sometimes(Feature.NO_RENEWAL)) {
            options = options.noRenewal();
        } else if (dice.oneIn(2)) {
            options = options.aroundWork();
        }
        if (sometimes(Feature.MINIMUM_HOLDS)) {
            Duration hold = dice.millis(5, 1_000);
            options = switch ((int) (hold.toMillis() % 3)) {
                case 0 -> options.holdAtLeast(hold);
                case 1 -> options.holdAfter(hold);
                default -> options.holdAtLeast(hold).holdAfter(hold.dividedBy(2));
            };
        }
        options = sometimes(Feature.FINISH_ON_CANCEL) ? options.finishOnCancel() : options;
        if (sometimes(Feature.REPLICAS)) {
            options = dice.oneIn(2) ? options.replicas(1) : options.connectedReplicas();
        }
        return sometimes(Feature.FENCED) ? options.fenced() : options;
    }
}
