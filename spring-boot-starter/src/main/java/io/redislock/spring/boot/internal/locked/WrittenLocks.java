package io.redislock.spring.boot.internal.locked;

import java.io.IOException;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

import io.redislock.spring.boot.Locked;
import org.springframework.core.annotation.MergedAnnotation;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.core.type.MethodMetadata;
import org.springframework.core.type.classreading.SimpleMetadataReaderFactory;
import org.springframework.util.ClassUtils;

/**
 * Lists the places where {@link Locked} is written in a class and its supertypes. Unlike {@link LockedDeclaration}, it
 * follows no override and no bridge, so that a gap in that lookup is not a gap in the audit.
 */
final class WrittenLocks {

    private final Map<Class<?>, Found> classes = new ConcurrentHashMap<>();

    /** @param mistakes annotations that no proxy could honor */
    record Found(List<Method> methods, List<Refusal> mistakes) {

        boolean isEmpty() {
            return methods.isEmpty() && mistakes.isEmpty();
        }
    }

    /** @param place the name of a method or a class */
    record Refusal(String place, String cause, String remedy) {

        Refusal(Method method, String cause, String remedy) {
            this(ClassUtils.getQualifiedMethodName(method), cause, remedy);
        }
    }

    Found in(Class<?> type) {
        return classes.computeIfAbsent(type, WrittenLocks::read);
    }

    private static Found read(Class<?> type) {
        Found found = new Found(new ArrayList<>(), new ArrayList<>());
        for (Class<?> next : Methods.hierarchy(type)) {
            if (!next.getName().startsWith("java.")) {
                readDeclared(next, found);
            }
        }
        return found;
    }

    private static void readDeclared(Class<?> type, Found found) {
        if (count(type) > 0) {
            found.mistakes().add(new Refusal(type.getName(), "it is on the class, where it locks nothing",
                    "Move the annotation to each method that needs the lock."));
        }
        try {
            for (Method method : type.getDeclaredMethods()) {
                long count = count(method);
                if (count == 0 || Methods.isGenerated(method)) {
                    continue;
                }
                found.methods().add(method);
                if (count > 1) {
                    found.mistakes().add(new Refusal(method, "it has " + count + " lock annotations, of which only "
                            + "one would apply", "Write one @Locked, and list all keys in its attribute keys."));
                }
            }
        } catch (LinkageError missing) {
            inClassFile(type).forEach(method -> found.mistakes().add(new Refusal(
                    type.getName() + "." + method.getMethodName(), "its class cannot be read: " + missing,
                    "Add the missing class to the class path.")));
        }
    }

    /** How many different locks the annotations of an element ask for. */
    private static long count(AnnotatedElement element) {
        return Arrays.stream(element.getDeclaredAnnotations())
                .map(written -> MergedAnnotations.from(written).get(Locked.class))
                .filter(MergedAnnotation::isPresent).map(MergedAnnotation::synthesize).distinct().count();
    }

    private static Iterable<MethodMetadata> inClassFile(Class<?> type) {
        try {
            return new SimpleMetadataReaderFactory(type.getClassLoader()).getMetadataReader(type.getName())
                    .getAnnotationMetadata().getAnnotatedMethods(Locked.class.getName());
        } catch (IOException generated) { // so nobody has annotated it
            return List.of();
        }
    }
}
