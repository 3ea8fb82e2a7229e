package io.redislock.spring.boot.internal.locked;

import java.io.IOException;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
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

    /** Of unrelated supertypes none is the most specific, and the callers of each rely on its lock. */
    Optional<Refusal> conflictIn(Class<?> type) {
        List<Method> all = in(type).methods();
        List<Method> deciding = all.stream().filter(method -> all.stream().noneMatch(other -> !other.equals(method)
                && Methods.areSame(other, method, type)
                && method.getDeclaringClass().isAssignableFrom(other.getDeclaringClass()))).toList();
        return deciding.stream().flatMap(method -> deciding.stream()
                .filter(other -> !other.equals(method) && Methods.areSame(other, method, type)
                        && !locks(other).equals(locks(method)))
                .map(other -> new Refusal(method,
                        ClassUtils.getQualifiedMethodName(other) + " has a different lock for the same method",
                        "Override the method with one @Locked, and list all keys in its attribute keys."))).findFirst();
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
        try {
            if (!locks(type).isEmpty()) {
                found.mistakes().add(new Refusal(type.getName(), "it is on the class, where it locks nothing",
                        "Move the annotation to each method that needs the lock."));
            }
            for (Method method : type.getDeclaredMethods()) {
                int count = locks(method).size();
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

    /** The different locks that the annotations of an element ask for. */
    private static List<Locked> locks(AnnotatedElement element) {
        return MergedAnnotations.from(element.getDeclaredAnnotations()).stream(Locked.class)
                .map(MergedAnnotation::synthesize).distinct().toList();
    }

    private static Iterable<MethodMetadata> inClassFile(Class<?> type) {
        try {
            return new SimpleMetadataReaderFactory(type.getClassLoader()).getMetadataReader(type.getName())
                    .getAnnotationMetadata().getAnnotatedMethods(Locked.class.getName());
        } catch (IOException | IllegalArgumentException | TypeNotPresentException | LinkageError unreadable) {
            // It was generated, or an annotation names a missing class, which Spring tolerates in any bean.
            return List.of();
        }
    }
}
