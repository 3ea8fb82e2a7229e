package io.redislock.spring.boot.internal.locked;

import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import kotlin.jvm.JvmClassMappingKt;
import kotlin.reflect.KCallable;
import kotlin.reflect.KClass;
import kotlin.reflect.KFunction;
import kotlin.reflect.KParameter;
import kotlin.reflect.KType;
import kotlin.reflect.full.KClasses;
import kotlin.reflect.jvm.ReflectJvmMapping;
import org.jspecify.annotations.Nullable;
import org.springframework.core.DefaultParameterNameDiscoverer;
import org.springframework.core.KotlinDetector;
import org.springframework.core.StandardReflectionParameterNameDiscoverer;

/**
 * Finds the names of a method's parameters, at the positions of a call's arguments.
 *
 * <p>Spring leaves out Kotlin's context parameters, and so does an older kotlin-reflect. They come first on the JVM, so
 * each of the other names would stand for the wrong argument. A list of names therefore counts only if it is complete.
 */
final class ParameterNames {

    private static final List<Function<Method, String @Nullable []>> SOURCES = List.of(
            new DefaultParameterNameDiscoverer()::getParameterNames,
            method -> isKnownToKotlin(method) ? Kotlin.namesOf(method) : null,
            new StandardReflectionParameterNameDiscoverer()::getParameterNames);

    private ParameterNames() {
    }

    static boolean isKnownToKotlin(Method method) {
        return KotlinDetector.isKotlinReflectPresent() && KotlinDetector.isKotlinType(method.getDeclaringClass());
    }

    /** The continuation of a suspending function comes last, and need not have a name. */
    private static int requiredNames(Method method) {
        return method.getParameterCount() - (KotlinDetector.isSuspendingFunction(method) ? 1 : 0);
    }

    static Optional<List<String>> of(Method method) {
        return firstComplete(method, SOURCES);
    }

    static Optional<List<String>> firstComplete(Method method, List<Function<Method, String @Nullable []>> sources) {
        return sources.stream().map(source -> source.apply(method))
                .filter(names -> names != null && names.length >= requiredNames(method)).findFirst().map(List::of);
    }

    /** This class is loaded only if kotlin-reflect is present. */
    static final class Kotlin {

        /** The list is empty for a method that Kotlin does not know as a function. */
        static List<KParameter> parametersOf(Method method) {
            try {
                KFunction<?> function = ReflectJvmMapping.getKotlinFunction(method);
                return function == null ? List.of() : function.getParameters().stream()
                        .filter(parameter -> parameter.getKind() != KParameter.Kind.INSTANCE).toList();
            } catch (UnsupportedOperationException generatedClass) {
                return List.of();
            }
        }

        static String[] namesOf(Method method) {
            List<String> names = new ArrayList<>();
            for (KParameter parameter : parametersOf(method)) { // "$receiver" is Spring's name.
                names.add(parameter.getKind() == KParameter.Kind.EXTENSION_RECEIVER ? "$receiver"
                        : Objects.requireNonNullElse(parameter.getName(), "a" + names.size()));
            }
            return names.toArray(String[]::new);
        }

        /** The declared class of a parameter, or of a property that is reached from it. */
        static Optional<Class<?>> classOf(Method method, int position, List<String> properties) {
            List<KParameter> parameters = parametersOf(method);
            Optional<KType> type = parameters.size() < requiredNames(method) ? Optional.empty()
                    : parameters.stream().skip(position).findFirst().map(KParameter::getType);
            for (String name : properties) {
                type = type.flatMap(Kotlin::kotlinClass).flatMap(owner -> KClasses.getMemberProperties(owner).stream()
                        .filter(property -> property.getName().equals(name)).findFirst().map(KCallable::getReturnType));
            }
            return type.flatMap(Kotlin::kotlinClass).map(JvmClassMappingKt::getJavaClass);
        }

        private static Optional<KClass<?>> kotlinClass(KType type) {
            return type.getClassifier() instanceof KClass<?> known
                    && KotlinDetector.isKotlinType(JvmClassMappingKt.getJavaClass(known)) ? Optional.of(known)
                    : Optional.empty();
        }
    }
}
