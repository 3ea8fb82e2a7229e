package io.redislock.spring.boot.internal.audit;

import io.redislock.spring.boot.internal.audit.ThisTrackingMethodVisitor.CallSite;
import io.redislock.spring.boot.internal.audit.TracedVariables.Frame;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.springframework.asm.ClassReader;
import org.springframework.asm.ClassVisitor;
import org.springframework.asm.MethodVisitor;
import org.springframework.asm.Opcodes;
import org.springframework.asm.SpringAsmInfo;

/**
 * Lists the calls that a method makes, from its class file. An owner is a class's name in the internal form of
 * bytecode, and a signature is a method's name followed by its descriptor. A class without a file has no methods.
 */
final class MethodScanner {

    /** Its subclasses only resume the function that has created them, with placeholders for the arguments. */
    private static final String CONTINUATION = "kotlin/coroutines/jvm/internal/ContinuationImpl";

    private final Class<?> bean;
    private final Predicate<String> isTypeOfBean;
    private final Map<String, Optional<ClassReader>> classFiles = new HashMap<>();

    MethodScanner(Class<?> bean, Predicate<String> isTypeOfBean) {
        this.bean = bean;
        this.isTypeOfBean = isTypeOfBean;
    }

    /** Takes the origins at the method's start, and returns those of the fields at its end. */
    Map<Object, Origin> scan(String owner, String signature, Map<Object, Origin> atStart, Consumer<CallSite> found) {
        Map<Integer, Frame> frames = new HashMap<>();
        // The end of a loop may change a variable that its start has read, so a pass that changes a frame is repeated.
        while (true) {
            Map<Integer, Frame> known = Map.copyOf(frames);
            TracedVariables variables = new TracedVariables(owner, atStart, frames);
            List<CallSite> calls = new ArrayList<>();
            visitMethods(owner, (each, access) -> each.equals(signature)
                    ? new ThisTrackingMethodVisitor(variables, isTypeOfBean, calls::add) : null);
            if (frames.equals(known)) {
                calls.forEach(found);
                return variables.fieldsAround(owner);
            }
        }
    }

    /**
     * Returns the methods that any code may call on an instance. That leaves out constructors, the bodies of lambdas,
     * and the helpers of an anonymous class.
     */
    List<String> exposedSignaturesOf(String owner) {
        List<String> signatures = new ArrayList<>();
        visitMethods(owner, (signature, access) -> {
            boolean hidden = (access & Opcodes.ACC_SYNTHETIC) != 0 || owner.matches(".*\\$\\d+");
            if (!signature.startsWith("<") && !(hidden && (Modifier.isPrivate(access) || Modifier.isStatic(access)))) {
                signatures.add(signature);
            }
            return null;
        });
        return signatures;
    }

    private void visitMethods(String owner, BiFunction<String, Integer, @Nullable MethodVisitor> visitors) {
        ClassVisitor visitor = new ClassVisitor(SpringAsmInfo.ASM_VERSION) {

            @Override
            public @Nullable MethodVisitor visitMethod(int access, String name, String descriptor,
                    @Nullable String generics, String @Nullable [] exceptions) {
                return visitors.apply(name + descriptor, access);
            }
        };
        classFiles.computeIfAbsent(owner, this::readClassFile).filter(file -> !CONTINUATION.equals(file.getSuperName()))
                .ifPresent(file -> file.accept(visitor, ClassReader.SKIP_DEBUG | ClassReader.SKIP_FRAMES));
    }

    private Optional<ClassReader> readClassFile(String name) {
        try (InputStream file = bean.getClassLoader().getResourceAsStream(name + ".class")) {
            return file == null ? Optional.empty() : Optional.of(new ClassReader(file));
        } catch (IOException unreadable) {
            return Optional.empty();
        }
    }
}
