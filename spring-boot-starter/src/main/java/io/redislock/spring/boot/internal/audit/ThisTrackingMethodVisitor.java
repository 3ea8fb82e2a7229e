package io.redislock.spring.boot.internal.audit;

import static io.redislock.spring.boot.internal.audit.Origin.BEAN;
import static io.redislock.spring.boot.internal.audit.Origin.UNKNOWN;

import java.util.ArrayList;
import java.util.Collections;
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
 * Reads the bytecode of one method, and reports for each call the {@link Origin origins} of its operands.
 *
 * <p>{@code this.pay(id)} and {@code proxy.pay(id)} compile to the same instruction. Only the receiver, which lies
 * beneath the arguments on the operand stack, differs. This visitor therefore simulates the stack. A value that fills
 * two slots has its origin in the upper one. The bean enters the method as a parameter, or through a field, such as the
 * one that links an inner class to its outer instance.
 */
final class ThisTrackingMethodVisitor extends MethodVisitor implements Opcodes {

    /** The change in stack size, in slots, for each opcode from {@code I2L} to {@code DCMPG}. */
    private static final int[] CONVERSION_STACK_DELTAS =
            {1, 0, 1, -1, -1, 0, 0, 1, 1, -1, 0, -1, 0, 0, 0, -3, -1, -1, -3, -3};
    /** Matches the calls whose result gives the same key as their first operand. Compilers insert most of them. */
    private static final Pattern RETURNS_ITS_OPERAND = Pattern.compile(
            "java/lang/((?!String)\\w+\\.valueOf\\(.\\)|Long\\.longValue|Integer\\.intValue).*"
                    + "|java/util/Objects\\.requireNonNull\\(.*"
                    + "|kotlin/coroutines/jvm/internal/(Boxing\\.box|SpillingKt\\.nullOut).*");
    private static final Pattern UNBOXES = Pattern.compile("java/lang/\\w+\\.\\w+Value\\(\\).");

    /**
     * A call in bytecode. The creation of a lambda or method reference counts as a call to its implementation, with the
     * captured values as the first parameters.
     *
     * @param origins those of the operands, by the slots of the called method's local variables. For an instance
     *     method, slot 0 is the receiver. The fields that the called class can see are included.
     */
    record CallSite(String owner, String name, String descriptor, boolean virtual, Map<Object, Origin> origins) {

        Origin originOf(int slot) {
            return origins.getOrDefault(slot, UNKNOWN);
        }
    }

    private final TracedVariables variables;
    private final Predicate<String> isTypeOfBean;
    private final Consumer<CallSite> callConsumer;
    private List<Origin> stack = new ArrayList<>();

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
        Map<Object, Origin> operands = popOperands(owner, descriptor, opcode != INVOKESTATIC);
        CallSite call = new CallSite(owner, name, descriptor, virtual, operands);
        String called = owner + "." + name + descriptor;
        Type result = Type.getReturnType(descriptor);
        push(RETURNS_ITS_OPERAND.matcher(called).matches() ? call.originOf(0)
                : UNBOXES.matcher(called).matches() ? call.originOf(0).convertedTo(result) : UNKNOWN, result.getSize());
        callConsumer.accept(call);
    }

    @Override
    public void visitInvokeDynamicInsn(String name, String descriptor, Handle bootstrap, Object... arguments) {
        if (bootstrap.getOwner().endsWith("/LambdaMetafactory") && arguments[1] instanceof Handle body) {
            boolean virtual = body.getTag() == H_INVOKEVIRTUAL || body.getTag() == H_INVOKEINTERFACE;
            Map<Object, Origin> captured = popOperands(body.getOwner(), descriptor, false);
            callConsumer.accept(new CallSite(body.getOwner(), body.getName(), body.getDesc(), virtual, captured));
        } else {
            popOperands(bootstrap.getOwner(), descriptor, false);
        }
        push(UNKNOWN, Type.getReturnType(descriptor).getSize());
    }

    private Map<Object, Origin> popOperands(String owner, String descriptor, boolean hasReceiver) {
        Map<Object, Origin> origins = variables.fieldsAround(owner);
        Type[] arguments = Type.getArgumentTypes(descriptor);
        int slot = (Type.getArgumentsAndReturnSizes(descriptor) >> 2) - (hasReceiver ? 0 : 1);
        for (int position = arguments.length - 1; position >= 0; position--) {
            slot -= arguments[position].getSize();
            origins.put(slot, pop(arguments[position].getSize()).passedAs(arguments[position]));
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
            variables.storeField(variables.field(owner, name), pop(type.getSize()));
            pop(1);
        } else if (opcode == GETFIELD) {
            pop(1);
            boolean outer = name.startsWith("this$") && isTypeOfBean.test(type.getInternalName());
            push(outer ? BEAN : variables.load(variables.field(owner, name)), type.getSize());
        } else {
            resizeStackBy(opcode == GETSTATIC ? type.getSize() : -type.getSize());
        }
    }

    @Override
    public void visitInsn(int opcode) {
        if (opcode >= DUP && opcode <= DUP2_X2) {
            // Code that no known branch reaches may lack its operands.
            int copied = Math.min(stack.size(), opcode < DUP2 ? 1 : 2);
            int below = stack.size() - copied;
            stack.addAll(Math.max(0, below - (opcode - DUP) % 3), List.copyOf(stack.subList(below, stack.size())));
        } else if (opcode == SWAP) {
            Collections.addAll(stack, pop(1), pop(1));
        } else if (opcode >= IRETURN && opcode <= RETURN || opcode == ATHROW) {
            variables.endBranch();
        } else if (opcode == I2L) {
            push(pop(1), 2);
        } else if (opcode >= I2B && opcode <= I2S) {
            push(pop(1).convertedTo(List.of(Type.BYTE_TYPE, Type.CHAR_TYPE, Type.SHORT_TYPE).get(opcode - I2B)), 1);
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
        variables.jumpTo(target, stack);
        if (opcode == GOTO) {
            variables.endBranch();
        }
    }

    @Override
    public void visitTableSwitchInsn(int min, int max, Label otherwise, Label... cases) {
        visitLookupSwitchInsn(otherwise, new int[0], cases);
    }

    @Override
    public void visitLookupSwitchInsn(Label otherwise, int[] keys, Label[] cases) {
        pop(1);
        List.of(cases).forEach(target -> variables.jumpTo(target, stack));
        visitJumpInsn(GOTO, otherwise);
    }

    @Override
    public void visitTryCatchBlock(Label start, Label end, Label handler, @Nullable String type) {
        variables.declare(new TracedVariables.TryBlock(start, end, handler));
    }

    @Override
    public void visitLabel(Label label) {
        stack = new ArrayList<>(variables.enter(label, stack));
    }

    private void push(Origin origin, int size) {
        stack.addAll(Collections.nCopies(size, origin));
    }

    private Origin pop(int size) {
        Origin origin = stack.isEmpty() ? UNKNOWN : stack.get(stack.size() - 1);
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
