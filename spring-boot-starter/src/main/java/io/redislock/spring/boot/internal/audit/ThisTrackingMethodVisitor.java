package io.redislock.spring.boot.internal.audit;

import static io.redislock.spring.boot.internal.audit.TracedVariables.BEAN;
import static io.redislock.spring.boot.internal.audit.TracedVariables.UNKNOWN;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.springframework.asm.Handle;
import org.springframework.asm.Label;
import org.springframework.asm.MethodVisitor;
import org.springframework.asm.Opcodes;
import org.springframework.asm.SpringAsmInfo;
import org.springframework.asm.Type;

/**
 * Reads the bytecode of one method, and reports for each call the {@link TracedVariables origins} of its operands.
 *
 * <p>{@code this.pay(id)} and {@code proxy.pay(id)} compile to the same instruction. Only the receiver, which lies
 * beneath the arguments on the operand stack, differs. This visitor therefore simulates the stack in a single pass. A
 * value that fills two slots has its origin in the upper one. The bean enters the method as a parameter, or through a
 * field, such as the one that links an inner class to its outer instance. Where branches meet, a slot keeps its origin
 * only if that is the same in every branch.
 */
final class ThisTrackingMethodVisitor extends MethodVisitor implements Opcodes {

    /** The change in stack size, in slots, for each opcode from {@code I2L} to {@code DCMPG}. */
    private static final int[] CONVERSION_STACK_DELTAS =
            {1, 0, 1, -1, -1, 0, 0, 1, 1, -1, 0, -1, 0, 0, 0, -3, -1, -1, -3, -3};
    /** Matches the calls whose result gives the same key as their first operand. Compilers insert most of them. */
    private static final Pattern RETURNS_ITS_OPERAND = Pattern.compile(
            "java/lang/(Long\\.(longValue|valueOf\\(J\\))|Integer\\.(intValue|valueOf\\(I\\))).*"
                    + "|java/util/Objects\\.requireNonNull\\(.*"
                    + "|kotlin/coroutines/jvm/internal/(Boxing\\.box|SpillingKt\\.nullOut).*");

    /**
     * A call in bytecode. The creation of a lambda or method reference counts as a call to its implementation, with the
     * captured values as the first parameters.
     *
     * @param origins those of the operands, by the slots of the called method's local variables. For an instance
     *     method, slot 0 is the receiver.
     */
    record CallSite(String owner, String name, String descriptor, boolean virtual, Map<Object, Integer> origins) {

        int originOf(int slot) {
            return origins.getOrDefault(slot, UNKNOWN);
        }
    }

    private final TracedVariables variables;
    private final Predicate<String> isTypeOfBean;
    private final Consumer<CallSite> callConsumer;
    private final Map<Label, List<Integer>> stackAtLabel = new HashMap<>();
    private final List<Integer> stack = new ArrayList<>();
    private boolean reachable = true;

    ThisTrackingMethodVisitor(TracedVariables variables, Predicate<String> isTypeOfBean,
            Consumer<CallSite> callConsumer) {
        super(SpringAsmInfo.ASM_VERSION);
        this.variables = variables;
        this.isTypeOfBean = isTypeOfBean;
        this.callConsumer = callConsumer;
    }

    @Override
    public void visitMethodInsn(int opcode, String owner, String name, String descriptor, boolean onInterface) {
        boolean virtual = opcode == INVOKEVIRTUAL || opcode == INVOKEINTERFACE;
        CallSite call = new CallSite(owner, name, descriptor, virtual, popOperands(descriptor, opcode != INVOKESTATIC));
        push(RETURNS_ITS_OPERAND.matcher(owner + "." + name + descriptor).matches() ? call.originOf(0) : UNKNOWN,
                Type.getReturnType(descriptor).getSize());
        callConsumer.accept(call);
    }

    @Override
    public void visitInvokeDynamicInsn(String name, String descriptor, Handle bootstrap, Object... arguments) {
        Map<Object, Integer> captured = popOperands(descriptor, false);
        push(UNKNOWN, Type.getReturnType(descriptor).getSize());
        if (bootstrap.getOwner().endsWith("/LambdaMetafactory") && arguments[1] instanceof Handle body) {
            boolean virtual = body.getTag() == H_INVOKEVIRTUAL || body.getTag() == H_INVOKEINTERFACE;
            callConsumer.accept(new CallSite(body.getOwner(), body.getName(), body.getDesc(), virtual, captured));
        }
    }

    private Map<Object, Integer> popOperands(String descriptor, boolean hasReceiver) {
        Map<Object, Integer> origins = new HashMap<>();
        Type[] arguments = Type.getArgumentTypes(descriptor);
        int slot = (Type.getArgumentsAndReturnSizes(descriptor) >> 2) - (hasReceiver ? 0 : 1);
        for (int position = arguments.length - 1; position >= 0; position--) {
            slot -= arguments[position].getSize();
            origins.put(slot, pop(arguments[position].getSize()));
        }
        if (hasReceiver) {
            origins.put(0, pop(1));
        }
        return origins;
    }

    @Override
    public void visitVarInsn(int opcode, int slot) {
        int size = opcode == LLOAD || opcode == DLOAD || opcode == LSTORE || opcode == DSTORE ? 2 : 1;
        if (opcode < ISTORE) {
            push(variables.load(slot), size);
        } else {
            variables.storeLocal(slot, pop(size));
        }
    }

    @Override
    public void visitIincInsn(int slot, int increment) {
        variables.storeLocal(slot, UNKNOWN);
    }

    /**
     * Fields matter because compilers copy {@code this} and arguments into them: a lambda that is compiled to a class
     * keeps its captured values in fields, and a suspended coroutine keeps its local variables there.
     */
    @Override
    public void visitFieldInsn(int opcode, String owner, String name, String descriptor) {
        Type type = Type.getType(descriptor);
        if (opcode == PUTFIELD) {
            variables.storeField(name, pop(type.getSize()));
            pop(1);
        } else if (opcode == GETFIELD) {
            pop(1);
            boolean outer = name.startsWith("this$") && isTypeOfBean.test(type.getInternalName());
            push(outer ? BEAN : variables.load(name), type.getSize());
        } else {
            resizeStackBy(opcode == GETSTATIC ? type.getSize() : -type.getSize());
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
        } else if (opcode == I2L) {
            push(pop(1), 2);
        } else {
            resizeStackBy(stackDelta(opcode));
            if (opcode >= IALOAD && opcode <= SALOAD || opcode >= IADD && opcode <= DCMPG || opcode == ARRAYLENGTH) {
                overwriteOperandWithResult();
            }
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
        overwriteOperandWithResult();
    }

    @Override
    public void visitLdcInsn(Object value) {
        resizeStackBy(value instanceof Long || value instanceof Double ? 2 : 1);
    }

    @Override
    public void visitTypeInsn(int opcode, String type) {
        if (opcode != CHECKCAST) {
            resizeStackBy(opcode == NEW ? 1 : 0);
            overwriteOperandWithResult();
        }
    }

    @Override
    public void visitMultiANewArrayInsn(String descriptor, int dimensions) {
        resizeStackBy(1 - dimensions);
        overwriteOperandWithResult();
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
        pop(1);
        List.of(cases).forEach(this::mergeStackInto);
        visitJumpInsn(GOTO, otherwise);
    }

    @Override
    public void visitTryCatchBlock(Label start, Label end, Label handler, @Nullable String type) {
        stackAtLabel.put(handler, new ArrayList<>(List.of(UNKNOWN)));
    }

    @Override
    public void visitLabel(Label label) {
        if (reachable) {
            mergeStackInto(label);
        }
        stack.clear();
        stack.addAll(stackAtLabel.getOrDefault(label, List.of()));
        reachable = stackAtLabel.containsKey(label);
        variables.onJumpTarget();
    }

    private void mergeStackInto(Label label) {
        List<Integer> targetStack = stackAtLabel.computeIfAbsent(label, first -> new ArrayList<>(stack));
        for (int slot = 0; slot < Math.min(targetStack.size(), stack.size()); slot++) {
            targetStack.set(slot, targetStack.get(slot).equals(stack.get(slot)) ? stack.get(slot) : UNKNOWN);
        }
    }

    private void push(int origin, int size) {
        stack.addAll(Collections.nCopies(size, origin));
    }

    private int pop(int size) {
        int origin = stack.isEmpty() ? UNKNOWN : stack.get(stack.size() - 1);
        resizeStackBy(-size);
        return origin;
    }

    private void overwriteOperandWithResult() {
        pop(1);
        push(UNKNOWN, 1);
    }

    private void resizeStackBy(int slots) {
        stack.addAll(Collections.nCopies(Math.max(0, slots), UNKNOWN));
        stack.subList(Math.max(0, stack.size() + Math.min(0, slots)), stack.size()).clear();
    }
}
