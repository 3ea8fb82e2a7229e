package io.redislock.spring.boot.internal.locked;

import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import kotlin.reflect.KFunction;
import kotlin.reflect.KParameter;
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
            method -> KotlinDetector.isKotlinReflectPresent() && KotlinDetector.isKotlinType(method.getDeclaringClass())
                    ? KotlinNames.of(method) : null,
            new StandardReflectionParameterNameDiscoverer()::getParameterNames);

    private ParameterNames() {
    }

    /** The continuation of a suspending function comes last, and need not have a name. */
    static Optional<List<String>> of(Method method) {
        return firstComplete(method, SOURCES);
    }

    static Optional<List<String>> firstComplete(Method method, List<Function<Method, String @Nullable []>> sources) {
        int required = method.getParameterCount() - (KotlinDetector.isSuspendingFunction(method) ? 1 : 0);
        for (Function<Method, String @Nullable []> source : sources) {
            String[] names = source.apply(method);
            if (names != null && names.length >= required) {
                return Optional.of(List.of(names));
            }
        }
        return Optional.empty();
    }

    /** This class is loaded only if kotlin-reflect is present. */
    private static final class KotlinNames {

        static String @Nullable [] of(Method method) {
            KFunction<?> function;
            try {
                function = ReflectJvmMapping.getKotlinFunction(method);
            } catch (UnsupportedOperationException generatedClass) {
                return null;
            }
            if (function == null) {
                return null;
            }
            List<String> names = new ArrayList<>();
            for (KParameter parameter : function.getParameters()) {
                if (parameter.getKind() == KParameter.Kind.EXTENSION_RECEIVER) {
                    names.add("$receiver"); // This is Spring's name for it.
                } else if (parameter.getKind() != KParameter.Kind.INSTANCE) {
                    names.add(Objects.requireNonNullElse(parameter.getName(), "a" + names.size()));
                }
            }
            return names.toArray(String[]::new);
        }
    }
}
