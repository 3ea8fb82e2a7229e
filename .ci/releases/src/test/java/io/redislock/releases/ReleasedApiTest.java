package io.redislock.releases;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

import japicmp.cmp.JApiCmpArchive;
import japicmp.cmp.JarArchiveComparator;
import japicmp.cmp.JarArchiveComparatorOptions;
import japicmp.cmp.JarArchiveComparatorOptions.ClassPathMode;
import japicmp.model.JApiClass;
import japicmp.model.JApiCompatibility;
import japicmp.model.JApiCompatibilityChangeType;
import japicmp.model.JApiMethod;
import javassist.CtMethod;
import javassist.Modifier;
import javassist.bytecode.AnnotationDefaultAttribute;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Programs that call or implement the API of a release still compile and link. */
class ReleasedApiTest {

    private static final Pattern INTERNAL = Pattern.compile(String.join("|",
            "\\.internal\\.",
            // The names of the internal packages in the first release.
            "^io\\.redislock\\.(lease|protocol|reactor\\.store|reactor\\.time)\\.",
            // Kotlin's internal functions and lambdas are public in bytecode.
            "(?<!Extensions)Kt$", "Kt\\$"));

    private final List<String> breaks = new ArrayList<>();

    @ParameterizedTest
    @MethodSource("io.redislock.releases.Version#releases")
    void apiOfTheReleaseIsIntact(Version release) {
        List<JApiClass> api = compare(release, Version.current()).stream()
                .filter(type -> type.getOldClass().filter(old -> isVisible(old.getModifiers())).isPresent())
                .filter(type -> !INTERNAL.matcher(type.getFullyQualifiedName()).find())
                .toList();
        assertThat(api).as("API of %s", release).isNotEmpty();

        api.forEach(this::checkType);

        assertThat(breaks).withFailMessage("Incompatible with %s:%n%s", release, String.join("\n", breaks)).isEmpty();
    }

    private void checkType(JApiClass type) {
        String name = type.getFullyQualifiedName();
        check(name, type);
        check(name, type.getSuperclass());
        type.getInterfaces().forEach(parent -> check(name + " as " + parent.getFullyQualifiedName(), parent));
        type.getFields().forEach(field -> check(name + "." + field.getName(), field));
        type.getConstructors().forEach(constructor -> constructor.getOldConstructor().ifPresent(old -> {
            check(old.getLongName(), constructor);
            constructor.getParameters().forEach(parameter -> check(old.getLongName(), parameter));
        }));
        type.getMethods().forEach(this::checkMethod);
    }

    /** To japicmp an annotation is an interface like any other, so defaults of its elements are judged here. */
    private void checkMethod(JApiMethod method) {
        String name = method.getOldMethod().or(method::getNewMethod).orElseThrow().getLongName();
        boolean hadDefault = method.getOldMethod().filter(ReleasedApiTest::hasDefaultValue).isPresent();
        boolean hasDefault = method.getNewMethod().filter(ReleasedApiTest::hasDefaultValue).isPresent();
        if (hadDefault && !hasDefault) {
            breaks.add(name + ": default value removed");
        }
        if (method.getOldMethod().isPresent() || !hasDefault) {
            check(name, method);
            check(name, method.getReturnType());
            method.getParameters().forEach(parameter -> check(name, parameter));
        }
    }

    private void check(String name, JApiCompatibility element) {
        element.getCompatibilityChanges().stream()
                .filter(change -> !change.isBinaryCompatible() || !change.isSourceCompatible())
                // Existing implementations override such a method anyway.
                .filter(change -> change.getType() != JApiCompatibilityChangeType.METHOD_ABSTRACT_NOW_DEFAULT)
                .forEach(change -> breaks.add(name + ": " + change.getType()));
    }

    private static boolean hasDefaultValue(CtMethod method) {
        return method.getAttribute(AnnotationDefaultAttribute.tag) != null;
    }

    private static boolean isVisible(int modifiers) {
        return Modifier.isPublic(modifiers) || Modifier.isProtected(modifiers);
    }

    private static List<JApiClass> compare(Version release, Version current) {
        JarArchiveComparatorOptions options = new JarArchiveComparatorOptions();
        options.setClassPathMode(ClassPathMode.TWO_SEPARATE_CLASSPATHS);
        options.setOldClassPath(release.jars().stream().map(Object::toString).toList());
        options.setNewClassPath(current.jars().stream().map(Object::toString).toList());
        // Optional dependencies are not on this class path.
        options.getIgnoreMissingClasses().setIgnoreAllMissingClasses(true);
        return new JarArchiveComparator(options).compare(archives(release), archives(current));
    }

    private static List<JApiCmpArchive> archives(Version version) {
        return version.jars().stream().map(jar -> new JApiCmpArchive(jar.toFile(), version.name())).toList();
    }
}
