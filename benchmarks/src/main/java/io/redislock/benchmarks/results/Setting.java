package io.redislock.benchmarks.results;

import org.jspecify.annotations.Nullable;

/**
 * Under which conditions a value was measured. Values of two libraries are compared when all of it is equal.
 *
 * @param inFlight how many locks were acquired and released, or held, at the same time
 * @param waiters how many callers wanted the same key, in each process
 * @param keys over how many keys it went
 * @param process of which process this is the share
 * @param circumstance what else was so: what happened to the server, or what the callers did under the lock
 */
public record Setting(
        @Nullable Integer inFlight, @Nullable Integer waiters, @Nullable Integer keys, @Nullable Integer process,
        @Nullable String circumstance) {

    public static Setting inFlight(int inFlight) {
        return new Setting(inFlight, null, null, null, null);
    }

    public static Setting waiters(int waiters) {
        return new Setting(null, waiters, null, null, null);
    }

    public static Setting only(String circumstance) {
        return new Setting(null, null, null, null, circumstance);
    }

    public Setting keys(int distinct) {
        return new Setting(inFlight, waiters, distinct, process, circumstance);
    }

    public Setting process(int number) {
        return new Setting(inFlight, waiters, keys, number, circumstance);
    }

    public Setting circumstance(String text) {
        return new Setting(inFlight, waiters, keys, process, text);
    }

    /** For people: {@code 64 in flight, 100 keys}. */
    @Override
    public String toString() {
        StringBuilder text = new StringBuilder();
        append(text, inFlight, " in flight");
        append(text, waiters, waiters != null && waiters == 1 ? " waiter" : " waiters");
        append(text, keys, keys != null && keys == 1 ? " key" : " keys");
        if (process != null) {
            text.append(", process ").append(process);
        }
        if (circumstance != null) {
            text.append(text.isEmpty() ? "" : ", ").append(circumstance);
        }
        return text.toString();
    }

    private static void append(StringBuilder text, @Nullable Integer count, String what) {
        if (count != null) {
            text.append(text.isEmpty() ? "" : ", ").append(Numbers.grouped(count)).append(what);
        }
    }
}
