package io.redislock.simulation;

import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.SplittableRandom;

/** The choices that a seed makes. */
final class Dice extends Random {

    private static final long serialVersionUID = 1L;

    Dice(long seed) {
        super(new SplittableRandom(seed).nextLong()); // neighbouring seeds would begin with nearly the same number
    }

    /** Independent dice, whose use does not change what these show next. */
    Dice split() {
        return new Dice(nextLong());
    }

    boolean oneIn(int cases) {
        return nextInt(cases) == 0;
    }

    <T> T oneOf(List<T> choices) {
        return choices.get(nextInt(choices.size()));
    }

    /** Each order of magnitude is as likely as any other. */
    long between(long least, long most) {
        return Math.round(least * StrictMath.pow((double) most / least, nextDouble()));
    }

    Duration millis(long least, long most) {
        return Duration.ofMillis(between(least, most));
    }

    <E extends Enum<E>> Set<E> subset(EnumSet<E> all, int oneIn) {
        Set<E> chosen = all.clone();
        chosen.removeIf(any -> !oneIn(oneIn));
        return chosen;
    }
}
