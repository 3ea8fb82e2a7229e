package io.redislock.spring.boot.internal.audit;

import io.redislock.spring.boot.internal.audit.ThisTrackingMethodVisitor.CallSite;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.springframework.asm.ClassReader;
import org.springframework.asm.ClassVisitor;
import org.springframework.asm.MethodVisitor;
import org.springframework.asm.SpringAsmInfo;
import org.springframework.asm.Type;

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

    /** Takes the {@link TracedVariables origins} at the method's start, and returns those of the fields at its end. */
    Map<Object, Integer> scan(String owner, String signature, Map<Object, Integer> atStart, Consumer<CallSite> found) {
        Set<Integer> reassigned = new HashSet<>();
        // The end of a loop may change a variable that its start has read, so a pass that learns of one is repeated.
        while (true) {
            int known = reassigned.size();
            TracedVariables variables = new TracedVariables(atStart, reassigned);
            List<CallSite> calls = new ArrayList<>();
            visitMethods(owner, (each, parameterSlots) -> {
                if (!each.equals(signature)) {
                    return null;
                }
                variables.declareParameters(parameterSlots);
                return new ThisTrackingMethodVisitor(variables, isTypeOfBean, calls::add);
            });
            if (reassigned.size() == known) {
                calls.forEach(found);
                return variables.fields();
            }
        }
    }

    List<String> signaturesOf(String owner) {
        List<String> signatures = new ArrayList<>();
        visitMethods(owner, (signature, parameterSlots) -> {
            signatures.add(signature);
            return null;
        });
        return signatures;
    }

    private void visitMethods(String owner, BiFunction<String, Integer, @Nullable MethodVisitor> visitors) {
        ClassVisitor visitor = new ClassVisitor(SpringAsmInfo.ASM_VERSION) {

            @Override
            public @Nullable MethodVisitor visitMethod(int access, String name, String descriptor,
                    @Nullable String generics, String @Nullable [] exceptions) {
                int slots = (Type.getArgumentsAndReturnSizes(descriptor) >> 2) - (Modifier.isStatic(access) ? 1 : 0);
                return visitors.apply(name + descriptor, slots);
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
