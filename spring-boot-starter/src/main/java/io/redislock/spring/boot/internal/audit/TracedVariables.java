package io.redislock.spring.boot.internal.audit;

import static io.redislock.spring.boot.internal.audit.Origin.BEAN;
import static io.redislock.spring.boot.internal.audit.Origin.UNKNOWN;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.springframework.asm.Label;

/**
 * The origins of a method's variables during one pass over its bytecode. A variable is the {@code Integer} slot of a
 * local variable, or a {@link Field}.
 *
 * <p>Where branches meet, a local variable or a slot of the stack keeps its origin only if every branch agrees on it.
 * A field has the origin that the code above last stored, because no jump leads from where a coroutine saves its
 * variables to where it restores them, just below. A local variable that the code above last gave the bean also counts
 * as the bean, so that a call on it is reported even if the branches disagree.
 */
final class TracedVariables {

    record Field(String owner, String name) {
    }

    /** What the known branches to a label agree on. */
    record Frame(Map<Object, Origin> locals, List<Origin> stack) {

        Frame merge(Frame other) {
            Map<Object, Origin> common = new HashMap<>(locals);
            common.entrySet().retainAll(other.locals.entrySet());
            return new Frame(common, IntStream.range(0, Math.min(stack.size(), other.stack.size()))
                    .mapToObj(i -> stack.get(i).equals(other.stack.get(i)) ? stack.get(i) : UNKNOWN).toList());
        }
    }

    record TryBlock(Label start, Label end, Label handler) {
    }

    private final String scannedClass;
    private final Map<Integer, Frame> frames;
    /** Each pass gets new labels, but finds them in the same order. */
    private final Map<Label, Integer> labelNumbers = new HashMap<>();
    private final List<TryBlock> tryBlocks = new ArrayList<>();
    private final List<TryBlock> openTryBlocks = new ArrayList<>();
    private final Map<Object, Origin> lastStored;
    private Map<Object, Origin> locals;
    private boolean reachable = true;

    /** @param frames those of the earlier passes, by the numbers of their labels. This pass merges its own in. */
    TracedVariables(String scannedClass, Map<Object, Origin> atStart, Map<Integer, Frame> frames) {
        this.scannedClass = scannedClass;
        this.frames = frames;
        this.lastStored = new HashMap<>(atStart);
        this.locals = new HashMap<>(atStart);
    }

    Origin load(Object variable) {
        Origin last = lastStored.getOrDefault(variable, UNKNOWN);
        return variable instanceof Field || last.equals(BEAN) ? last : locals.getOrDefault(variable, UNKNOWN);
    }

    void storeLocal(int slot, Origin origin) {
        lastStored.put(slot, origin);
        locals.put(slot, origin);
        jumpToHandlers();
    }

    /** A compiler's fields have a dollar sign. Any other may be inherited, and so appear under several owners. */
    Field field(String owner, String name) {
        return new Field(name.contains("$") ? owner : scannedClass, name);
    }

    /** Records a write. An argument is traced only through generated fields, as other code may write the rest. */
    void storeField(Field field, Origin origin) {
        lastStored.put(field, origin.equals(BEAN) || field.name.contains("$") ? origin : UNKNOWN);
    }

    /** Returns the fields of a class and of those that enclose it, where it finds the values that it has captured. */
    Map<Object, Origin> fieldsAround(String owner) {
        Map<Object, Origin> fields = new HashMap<>(lastStored);
        fields.keySet().removeIf(each -> !(each instanceof Field field && (owner + "$").startsWith(field.owner + "$")));
        return fields;
    }

    void declare(TryBlock block) {
        tryBlocks.add(block);
    }

    /** Returns the label's frame, or null if no known branch leads there. */
    @Nullable Frame jumpTo(Label label, List<Origin> stack) {
        Integer number = labelNumbers.computeIfAbsent(label, first -> labelNumbers.size());
        return reachable ? frames.merge(number, new Frame(Map.copyOf(locals), List.copyOf(stack)), Frame::merge)
                : frames.get(number);
    }

    void endBranch() {
        reachable = false;
    }

    /** Takes the stack of the code above the label, and returns that of the code below. */
    List<Origin> enter(Label label, List<Origin> stack) {
        Frame frame = jumpTo(label, stack);
        reachable = frame != null;
        locals = frame == null ? locals : new HashMap<>(frame.locals);
        tryBlocks.stream().filter(block -> block.start == label).forEach(openTryBlocks::add);
        openTryBlocks.removeIf(block -> block.end == label);
        jumpToHandlers();
        return frame == null ? List.copyOf(stack) : frame.stack;
    }

    /** Any instruction may throw, so a handler gets every state that the variables have in its block. */
    private void jumpToHandlers() {
        openTryBlocks.forEach(block -> jumpTo(block.handler, List.of(UNKNOWN)));
    }
}
