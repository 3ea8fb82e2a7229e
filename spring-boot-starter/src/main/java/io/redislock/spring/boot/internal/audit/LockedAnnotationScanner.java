package io.redislock.spring.boot.internal.audit;

import io.redislock.spring.boot.internal.advice.ReactiveResultType;
import io.redislock.spring.boot.internal.locked.LockedAnnotationDeclaration;
import io.redislock.spring.boot.internal.locked.MethodReflection;
import java.io.IOException;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Collection;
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
 * Lists every {@link Locked} annotation in a class and its supertypes. The scan deliberately does not use the lookup in
 * {@link LockedAnnotationDeclaration}, because the audit must find the annotations that the advice misses.
 */
final class LockedAnnotationScanner {

    private final Map<Class<?>, ScanResult> resultsByClass = new ConcurrentHashMap<>();

    /** The methods on which the annotation is written, and the annotations that no proxy could honor. */
    record ScanResult(List<Method> methods, List<AuditViolation> violations) {

        boolean isEmpty() {
            return methods.isEmpty() && violations.isEmpty();
        }
    }

    /** A reason why the annotation on the method or class named by {@code location} cannot work. */
    record AuditViolation(String location, String cause, String remedy) {

        AuditViolation(Method method, String cause, String remedy) {
            this(ClassUtils.getQualifiedMethodName(method), cause, remedy);
        }
    }

    ScanResult scan(Class<?> type) {
        return resultsByClass.computeIfAbsent(type, LockedAnnotationScanner::scanHierarchy);
    }

    /**
     * Finds a method that inherits different annotations from unrelated supertypes, such as two interfaces. One
     * annotation is applied, but the callers of each supertype rely on the lock that it declares. There is no violation
     * if the applied lock has all the keys of the others and is at least as strict.
     */
    Optional<AuditViolation> findConflictingAnnotations(Class<?> type) {
        List<Method> all = scan(type).methods();
        List<Method> mostSpecific = all.stream().filter(method -> all.stream().noneMatch(other -> !other.equals(method)
                && MethodReflection.haveSameImplementation(other, method, type)
                && method.getDeclaringClass().isAssignableFrom(other.getDeclaringClass()))).toList();
        return LockedAnnotationDeclaration.findAllIn(type).values().stream().flatMap(applied -> {
            List<Method> competing =
                    mostSpecific.stream().filter(other ->
                            MethodReflection.haveSameImplementation(other, applied.annotatedMethod(), type)).toList();
            return competing.stream().filter(other -> competing.size() > 1 && !coversAllLocksDeclaredOn(applied, other))
                    .map(other -> new AuditViolation(applied.annotatedMethod(),
                            ClassUtils.getQualifiedMethodName(other) + " has a different lock for the same method",
                            "Override the method with one @Locked, and list all keys in its attribute keys."));
        }).findFirst();
    }

    /**
     * Returns whether the applied annotation can stand in for all those on a method. A method can have several, for
     * example through composed annotations, but only one takes effect.
     */
    private static boolean coversAllLocksDeclaredOn(LockedAnnotationDeclaration applied, Method method) {
        // A @Locked written directly on the method may deliberately override the kind of lock (exclusive, read or
        // permits) that a composed annotation declares.
        boolean direct = method.equals(applied.annotatedMethod()) && method.isAnnotationPresent(Locked.class);
        return findLockedAnnotations(method).stream().map(lock -> new LockedAnnotationDeclaration(method, method, lock))
                .allMatch(requested -> applied.hasAllKeysOf(requested) && (direct || applied.isAsStrictAs(requested)));
    }

    private static ScanResult scanHierarchy(Class<?> type) {
        ScanResult found = new ScanResult(new ArrayList<>(), new ArrayList<>());
        for (Class<?> next : MethodReflection.typeHierarchy(type)) {
            if (!next.getName().startsWith("java.")) {
                scanDeclaredMethods(next, type, found);
            }
        }
        return found;
    }

    private static void scanDeclaredMethods(Class<?> type, Class<?> bean, ScanResult found) {
        try {
            // @Locked on a class locks nothing, so it is a violation. However, a class may carry a composed annotation
            // for its other effects, and get @Locked only as a by-product. That is harmless if every reactive method
            // has its own @Locked.
            if (!findLockedAnnotations(type).isEmpty() && !isEveryReactiveMethodLocked(type)) {
                found.violations().add(new AuditViolation(type.getName(), "it is on the class, where it locks nothing",
                        "Move the annotation to each method that needs the lock."));
            }
            for (Method method : type.getDeclaredMethods()) {
                List<Locked> locks = findLockedAnnotations(method);
                if (locks.isEmpty() || MethodReflection.isCompilerGenerated(method)) {
                    continue;
                }
                // This sees only the types scanned so far, so it relies on typeHierarchy listing subtypes first. That
                // holds for classes, but an interface can come before one that extends it.
                boolean overridden = found.methods().stream()
                        .anyMatch(other -> MethodReflection.haveSameImplementation(other, method, bean)
                                && type.isAssignableFrom(other.getDeclaringClass()));
                found.methods().add(method);
                if (!overridden && !coversAllLocksDeclaredOn(
                        new LockedAnnotationDeclaration(method, method, locks.get(0)), method)) {
                    found.violations().add(new AuditViolation(method,
                            "it has " + locks.size() + " lock annotations that "
                                    + "differ in key or kind, of which only one would apply",
                            "Write one @Locked, and list all keys in its attribute keys."));
                }
            }
        } catch (LinkageError missing) {
            // Reflection fails for the whole class if one signature names a missing class. The class file can still be
            // read, so report each @Locked method in it. A class without one is no violation.
            lockedMethodsFromClassFile(type).forEach(method -> found.violations().add(new AuditViolation(
                    type.getName() + "." + method.getMethodName(), "its class cannot be read: " + missing,
                    "Add the missing class to the class path.")));
        }
    }

    private static boolean isEveryReactiveMethodLocked(Class<?> type) {
        Collection<LockedAnnotationDeclaration> own = LockedAnnotationDeclaration.findAllIn(type).values();
        return !own.isEmpty() && MethodReflection.allMethodsInHierarchy(type).stream()
                .filter(method -> !MethodReflection.isCompilerGenerated(method) && MethodReflection.isVirtual(method))
                .filter(ReactiveResultType::mayReturnReactiveType)
                .allMatch(method -> own.stream().anyMatch(lock ->
                        MethodReflection.haveSameImplementation(lock.annotatedMethod(), method, type)));
    }

    /** Includes composed annotations. The first in the list is the one that Spring's own lookup finds. */
    private static List<Locked> findLockedAnnotations(AnnotatedElement element) {
        return MergedAnnotations.from(element.getDeclaredAnnotations()).stream(Locked.class)
                .map(MergedAnnotation::synthesize).distinct().toList();
    }

    private static Iterable<MethodMetadata> lockedMethodsFromClassFile(Class<?> type) {
        try {
            return new SimpleMetadataReaderFactory(type.getClassLoader()).getMetadataReader(type.getName())
                    .getAnnotationMetadata().getAnnotatedMethods(Locked.class.getName());
        } catch (IOException | IllegalArgumentException | TypeNotPresentException | LinkageError unreadable) {
            // Either the class was generated and has no class file, or one of its annotations names a missing class.
            // Spring accepts such a class as a bean, so this check must not fail the startup either.
            return List.of();
        }
    }
}
