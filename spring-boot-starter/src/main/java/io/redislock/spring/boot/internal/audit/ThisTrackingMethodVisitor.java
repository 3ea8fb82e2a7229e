package io.redislock.spring.boot.internal.audit;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.springframework.asm.Handle;
import org.springframework.asm.Label;
import org.springframework.asm.MethodVisitor;
import org.springframework.asm.Opcodes;
import org.springframework.asm.SpringAsmInfo;
import org.springframework.asm.Type;

/**
 * Reads the bytecode of one method, and reports for each call which of its operands are the bean itself.
 *
 * <p>{@code this.pay(id)} and {@code proxy.pay(id)} compile to the same instruction. Only the receiver, which lies
 * beneath the arguments on the operand stack, differs. This visitor therefore simulates the stack in a single pass,
 * with one flag for each slot that says whether the slot holds the bean. The bean enters the method as a parameter, or
 * through a field, such as the one that links an inner class to its outer instance. Where branches meet, a slot counts
 * as the bean only if it holds the bean in every branch.
 */
final class ThisTrackingMethodVisitor extends MethodVisitor implements Opcodes {

    /** The change in stack size, in slots, for each opcode from {@code I2L} to {@code DCMPG}. */
    private static final int[] CONVERSION_STACK_DELTAS =
            {1, 0, 1, -1, -1, 0, 0, 1, 1, -1, 0, -1, 0, 0, 0, -3, -1, -1, -3, -3};

    /**
     * A call in bytecode. The creation of a lambda or method reference counts as a call to its implementation, with the
     * captured values as the first parameters.
     *
     * @param beanSlots the positions at which the call passes the bean, numbered like the local variable slots of the
     *     called method. For an instance method, slot 0 is the receiver.
     */
    record CallSite(String owner, String name, String descriptor, boolean virtual, Set<Integer> beanSlots) {
    }

    private final Predicate<String> isTypeOfBean;
    private final Consumer<CallSite> callConsumer;
    /**
     * The variables that currently hold the bean: an {@code Integer} is the slot of a local variable, and a
     * {@code String} is the name of a field. The caller's set is updated in place, so it describes the start of the
     * method before the visit, and its end afterwards.
     */
    private final Set<Object> beanVariables;
    private final Map<Label, List<Boolean>> stackAtLabel = new HashMap<>();
    private final List<Boolean> stack = new ArrayList<>();
    private boolean reachable = true;

    ThisTrackingMethodVisitor(Set<Object> beanVariables, Predicate<String> isTypeOfBean,
            Consumer<CallSite> callConsumer) {
        super(SpringAsmInfo.ASM_VERSION);
        this.beanVariables = beanVariables;
        this.isTypeOfBean = isTypeOfBean;
        this.callConsumer = callConsumer;
    }

    @Override
    public void visitMethodInsn(int opcode, String owner, String name, String descriptor, boolean onInterface) {
        boolean virtual = opcode == INVOKEVIRTUAL || opcode == INVOKEINTERFACE;
        callConsumer.accept(new CallSite(owner, name, descriptor, virtual,
                simulateCall(descriptor, opcode != INVOKESTATIC)));
    }

    @Override
    public void visitInvokeDynamicInsn(String name, String descriptor, Handle bootstrap, Object... arguments) {
        Set<Integer> captured = simulateCall(descriptor, false);
        if (bootstrap.getOwner().endsWith("/LambdaMetafactory") && arguments[1] instanceof Handle body) {
            boolean virtual = body.getTag() == H_INVOKEVIRTUAL || body.getTag() == H_INVOKEINTERFACE;
            callConsumer.accept(new CallSite(body.getOwner(), body.getName(), body.getDesc(), virtual, captured));
        }
    }

    private Set<Integer> simulateCall(String descriptor, boolean hasReceiver) {
        int sizes = Type.getArgumentsAndReturnSizes(descriptor);
        Set<Integer> beanSlots = new HashSet<>();
        for (int slot = (sizes >> 2) - (hasReceiver ? 1 : 2); slot >= 0; slot--) {
            if (popSlot()) {
                beanSlots.add(slot);
            }
        }
        resizeStackBy(sizes & 3);
        return beanSlots;
    }

    @Override
    public void visitVarInsn(int opcode, int slot) {
        int size = opcode == LLOAD || opcode == DLOAD || opcode == LSTORE || opcode == DSTORE ? 2 : 1;
        if (opcode == ALOAD) {
            stack.add(beanVariables.contains(slot));
        } else if (opcode == ASTORE) {
            popIntoVariable(slot);
        } else {
            resizeStackBy(opcode < ISTORE ? size : -size);
        }
    }

    /**
     * Fields matter because compilers copy {@code this} into them: a lambda that is compiled to a class keeps its
     * captured values in fields, and a suspended coroutine keeps its local variables there.
     */
    @Override
    public void visitFieldInsn(int opcode, String owner, String name, String descriptor) {
        Type type = Type.getType(descriptor);
        if (opcode == PUTFIELD && type.getSort() == Type.OBJECT) {
            popIntoVariable(name);
            popSlot();
        } else if (opcode == GETFIELD && type.getSort() == Type.OBJECT) {
            popSlot();
            stack.add(beanVariables.contains(name)
                    || name.startsWith("this$") && isTypeOfBean.test(type.getInternalName()));
        } else {
            resizeStackBy(opcode == GETFIELD || opcode == PUTFIELD ? -1 : 0);
            resizeStackBy(opcode == GETFIELD || opcode == GETSTATIC ? type.getSize() : -type.getSize());
        }
    }

    private void popIntoVariable(Object variable) {
        beanVariables.remove(variable);
        if (popSlot()) {
            beanVariables.add(variable);
        }
    }

    @Override
    public void visitInsn(int opcode) {
        int size = stack.size();
        if (opcode >= DUP && opcode <= DUP2_X2) {
            int copied = opcode < DUP2 ? 1 : 2;
            stack.addAll(size - copied - (opcode - DUP) % 3, List.copyOf(stack.subList(size - copied, size)));
        } else if (opcode == SWAP) {
            Collections.swap(stack, size - 1, size - 2);
        } else if (opcode >= IRETURN && opcode <= RETURN || opcode == ATHROW) {
            reachable = false;
        } else {
            // The remaining opcodes may pop the bean, but never overwrite it with their result, so it is enough to
            // adjust the height of the stack.
            resizeStackBy(stackDelta(opcode));
        }
    }

    private static int stackDelta(int opcode) {
        if (opcode >= I2L && opcode <= DCMPG) {
            return CONVERSION_STACK_DELTAS[opcode - I2L];
        }
        if (opcode >= IADD && opcode <= DREM || opcode >= IAND && opcode <= LXOR) {
            return opcode % 2 == 0 ? -1 : -2;
        }
        return switch (opcode) {
            case LCONST_0, LCONST_1, DCONST_0, DCONST_1 -> 2;
            case NOP, LALOAD, DALOAD, INEG, LNEG, FNEG, DNEG, ARRAYLENGTH -> 0;
            case POP2 -> -2;
            case IASTORE, FASTORE, AASTORE, BASTORE, CASTORE, SASTORE -> -3;
            case LASTORE, DASTORE -> -4;
            // The remaining constants push one slot. Array loads, shifts, POP and the monitor instructions remove one.
            default -> opcode < BIPUSH ? 1 : -1;
        };
    }

    @Override
    public void visitIntInsn(int opcode, int operand) {
        resizeStackBy(opcode == NEWARRAY ? 0 : 1);
    }

    @Override
    public void visitLdcInsn(Object value) {
        resizeStackBy(value instanceof Long || value instanceof Double ? 2 : 1);
    }

    @Override
    public void visitTypeInsn(int opcode, String type) {
        resizeStackBy(opcode == INSTANCEOF ? -1 : 0);
        resizeStackBy(opcode == INSTANCEOF || opcode == NEW ? 1 : 0);
    }

    @Override
    public void visitMultiANewArrayInsn(String descriptor, int dimensions) {
        resizeStackBy(1 - dimensions);
    }

    @Override
    public void visitJumpInsn(int opcode, Label target) {
        resizeStackBy(opcode == GOTO ? 0 : opcode >= IF_ICMPEQ && opcode <= IF_ACMPNE ? -2 : -1);
        mergeStackInto(target);
        reachable = opcode != GOTO;
    }

    @Override
    public void visitTableSwitchInsn(int min, int max, Label otherwise, Label... cases) {
        visitLookupSwitchInsn(otherwise, new int[0], cases);
    }

    @Override
    public void visitLookupSwitchInsn(Label otherwise, int[] keys, Label[] cases) {
        popSlot();
        List.of(cases).forEach(this::mergeStackInto);
        visitJumpInsn(GOTO, otherwise);
    }

    @Override
    public void visitTryCatchBlock(Label start, Label end, Label handler, @Nullable String type) {
        stackAtLabel.put(handler, new ArrayList<>(List.of(false)));
    }

    @Override
    public void visitLabel(Label label) {
        if (reachable) {
            mergeStackInto(label);
        }
        stack.clear();
        stack.addAll(stackAtLabel.getOrDefault(label, List.of()));
        reachable = stackAtLabel.containsKey(label);
    }

    private void mergeStackInto(Label label) {
        List<Boolean> targetStack = stackAtLabel.computeIfAbsent(label, first -> new ArrayList<>(stack));
        for (int slot = 0; slot < Math.min(targetStack.size(), stack.size()); slot++) {
            targetStack.set(slot, targetStack.get(slot) && stack.get(slot));
        }
    }

    private boolean popSlot() {
        return !stack.isEmpty() && stack.remove(stack.size() - 1);
    }

    private void resizeStackBy(int slots) {
        stack.addAll(Collections.nCopies(Math.max(0, slots), false));
        stack.subList(Math.max(0, stack.size() + Math.min(0, slots)), stack.size()).clear();
    }
}
