package io.redislock.spring.boot.internal.audit;

import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;

/**
 * The <em>origins</em> of a method's variables during one pass over its bytecode. An origin is {@link #BEAN}, the
 * position of an argument of the entry point, or {@link #UNKNOWN}. A variable is the {@code Integer} slot of a local
 * variable, or the {@code String} name of a field.
 *
 * <p>When in doubt, a variable still counts as the bean, but no longer as an argument, so that a call is reported.
 */
final class TracedVariables {

    static final int BEAN = -1;
    static final int UNKNOWN = -2;

    private final Map<Object, Integer> origins;
    private final Set<Integer> reassigned;

    /** @param reassigned the slots that get different values, as far as known. This pass adds those that it finds. */
    TracedVariables(Map<Object, Integer> atStart, Set<Integer> reassigned) {
        this.origins = new HashMap<>(atStart);
        this.reassigned = reassigned;
    }

    /** A parameter has a value from the start, even if its origin is not given, as for that of a lambda. */
    void declareParameters(int slots) {
        IntStream.range(0, slots).forEach(slot -> origins.putIfAbsent(slot, UNKNOWN));
    }

    int load(Object variable) {
        return origins.getOrDefault(variable, UNKNOWN);
    }

    void storeLocal(int slot, int origin) {
        Integer before = origins.put(slot, origin);
        if (before != null && before != origin) {
            reassigned.add(slot);
        }
    }

    /** Only a compiler's fields, whose names have a dollar sign, keep an argument. Other code may write any other. */
    void storeField(String name, int origin) {
        origins.put(name, origin == BEAN || name.contains("$") ? origin : UNKNOWN);
    }

    /** Another branch, or a later round of a loop, may arrive here with another value. */
    void onJumpTarget() {
        reassigned.forEach(slot -> origins.computeIfPresent(slot, (same, origin) -> origin == BEAN ? BEAN : UNKNOWN));
    }

    Map<Object, Integer> fields() {
        Map<Object, Integer> fields = new HashMap<>(origins);
        fields.keySet().removeIf(Integer.class::isInstance);
        return fields;
    }
}
