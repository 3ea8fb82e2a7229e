package io.redislock.spring.boot.internal.audit;

import static io.redislock.spring.boot.internal.audit.Origin.BEAN;

import io.redislock.spring.boot.internal.audit.ThisTrackingMethodVisitor.CallSite;
import io.redislock.spring.boot.internal.audit.TracedVariables.Field;
import io.redislock.spring.boot.internal.locked.LockedAnnotationDeclaration;
import io.redislock.spring.boot.internal.locked.MethodReflection;
import java.lang.reflect.Executable;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.asm.Type;

/**
 * Reads class files to find the calls that a bean makes to its own {@code @Locked} methods, which bypass the proxy.
 *
 * <p>The search starts at each <em>entry point</em>: a constructor, or a method that the proxy or Spring calls on the
 * unproxied object. It follows the calls into helper code, such as private methods, {@code super} methods, lambdas,
 * inner classes and compiler-generated methods. A call is reported under its entry point, so that the report names code
 * that the user wrote. It is not reported if the entry point's own {@code @Locked} covers the called method's lock,
 * for the arguments that the call passes on.
 *
 * <p>Under a CGLIB proxy, a final method is only helper code. Called from outside, it runs on the proxy object itself,
 * so its calls on {@code this} do take their locks.
 */
final class SelfInvocationFinder {

    /** Matches the simple names of the annotations that make Spring call a method even if it is private. */
    private static final String CALLBACK_ANNOTATION_NAMES =
            "PostConstruct|PreDestroy|Autowired|Inject|Scheduled|.*Listener";

    private final Class<?> type;
    private final boolean proxiedBySubclass;
    private final Collection<LockedAnnotationDeclaration> declarations;
    private final List<Method> methods;
    /** The names of the bean's class and its supertypes, in the internal form of bytecode ({@code com/acme/Shop}). */
    private final Set<String> hierarchyNames;
    private final MethodScanner scanner;

    /** @param proxiedBySubclass whether the bean's proxy is a CGLIB subclass */
    SelfInvocationFinder(Class<?> type, boolean proxiedBySubclass, Collection<LockedAnnotationDeclaration> locks) {
        this.proxiedBySubclass = proxiedBySubclass;
        this.type = type;
        this.declarations = locks;
        this.methods = MethodReflection.allMethodsInHierarchy(type).stream().filter(method -> !method.isBridge())
                .toList();
        this.hierarchyNames = MethodReflection.typeHierarchy(type).stream().map(Type::getInternalName)
                .filter(name -> !name.startsWith("java/")).collect(Collectors.toSet());
        this.scanner = new MethodScanner(type, hierarchyNames::contains);
    }

    /** A call on {@code this}, under its entry point. */
    record SelfCall(Executable caller, LockedAnnotationDeclaration lock,
            @Nullable LockedAnnotationDeclaration callersLock) {
    }

    /** Unreadable code is skipped. */
    List<SelfCall> findSelfCalls() {
        List<SelfCall> found = new ArrayList<>();
        methods.forEach(entry -> runIgnoringReadErrors(() -> {
            if (isEntryPoint(entry)) {
                Optional<LockedAnnotationDeclaration> own = findLockedDeclaration(entry);
                searchFromEntryPoint(entry, entry.getName(), Type.getMethodDescriptor(entry), (called, call) -> {
                    List<Integer> passed = slotsOfArguments(call.descriptor()).stream().map(call::originOf)
                            .map(Origin::position).toList();
                    if (own.filter(lock -> lock.coversLockOf(called, passed)).isEmpty()) {
                        found.add(new SelfCall(entry, called, own.orElse(null)));
                    }
                });
            }
        }));
        MethodReflection.typeHierarchy(type)
                .forEach(each -> runIgnoringReadErrors(() -> List.of(each.getDeclaredConstructors()).forEach(
                entry -> searchFromEntryPoint(entry, "<init>", Type.getConstructorDescriptor(entry),
                        (called, call) -> found.add(new SelfCall(entry, called, null))))));
        return found;
    }

    /** Returns the methods that a bridge calls under another name, by their bridges. Only Kotlin has such bridges. */
    Map<Method, Method> findRenamedOverrides() {
        Map<Method, Method> found = new HashMap<>();
        MethodReflection.allMethodsInHierarchy(type).stream().filter(Method::isBridge).forEach(bridge ->
                runIgnoringReadErrors(() -> scanner.scan(Type.getInternalName(bridge.getDeclaringClass()),
                        bridge.getName() + Type.getMethodDescriptor(bridge), Map.of(0, BEAN), call -> {
                            if (call.originOf(0).equals(BEAN) && !call.name().equals(bridge.getName())) {
                                found.computeIfAbsent(bridge, absent -> resolveCalledMethod(call));
                            }
                        })));
        return found;
    }

    private static void runIgnoringReadErrors(Runnable reading) {
        try {
            reading.run();
        } catch (RuntimeException | LinkageError unreadable) {
            // A signature may name a missing class, for example. That is no reason to fail the startup.
        }
    }

    private boolean isEntryPoint(Method method) {
        int modifiers = method.getModifiers();
        if (Modifier.isStatic(modifiers) || Modifier.isAbstract(modifiers) || method.isSynthetic()) {
            return false;
        }
        return Modifier.isPrivate(modifiers) ? Stream.of(method.getDeclaredAnnotations())
                .anyMatch(annotation -> annotation.annotationType().getSimpleName().matches(CALLBACK_ANNOTATION_NAMES))
                : !(proxiedBySubclass && Modifier.isFinal(modifiers)) && findImplementation(method).equals(method);
    }

    /** The first concrete match is the one that runs, because {@code methods} has subclasses before supertypes. */
    private Method findImplementation(Method method) {
        return methods.stream().filter(other -> !Modifier.isAbstract(other.getModifiers())
                && MethodReflection.haveSameImplementation(other, method, type)).findFirst().orElse(method);
    }

    private Optional<LockedAnnotationDeclaration> findLockedDeclaration(Method method) {
        return declarations.stream().filter(lock ->
                MethodReflection.haveSameImplementation(lock.annotatedMethod(), method, type)).findFirst();
    }

    private void searchFromEntryPoint(Executable entry, String name, String descriptor,
            BiConsumer<LockedAnnotationDeclaration, CallSite> found) {
        Map<Object, Origin> origins = new HashMap<>(Map.of(0, BEAN));
        List<Integer> slots = slotsOfArguments(descriptor);
        for (int position = 0; position < slots.size(); position++) {
            origins.put(slots.get(position), Origin.ofArgument(position, entry.getParameterTypes()[position]));
        }
        followCall(new CallSite(Type.getInternalName(entry.getDeclaringClass()), name, descriptor, false, origins),
                new HashSet<>(), found);
    }

    private static List<Integer> slotsOfArguments(String descriptorOfInstanceMethod) {
        List<Integer> slots = new ArrayList<>();
        int next = 1;
        for (Type argument : Type.getArgumentTypes(descriptorOfInstanceMethod)) {
            slots.add(next);
            next += argument.getSize();
        }
        return slots;
    }

    private void followCall(CallSite call, Set<CallSite> seen,
            BiConsumer<LockedAnnotationDeclaration, CallSite> found) {
        if (!seen.add(call)) {
            return;
        }
        Consumer<CallSite> onward = next -> followCall(next, seen, found);
        String signature = call.name() + call.descriptor();
        boolean ofBean = hierarchyNames.contains(call.owner());
        boolean nested = !ofBean && hierarchyNames.stream().anyMatch(outer -> call.owner().startsWith(outer + "$"));
        if (nested && call.name().equals("<init>")) {
            // For a method reference such as this::pay, Kotlin generates a class whose constructor receives the bean. A
            // superclass, which this scan does not read, stores the bean in the field "receiver". So whenever a nested
            // class's constructor receives the bean first, assume that this field holds it.
            Map<Object, Origin> given = new HashMap<>(call.origins());
            if (call.originOf(1).equals(BEAN)) {
                given.put(new Field(call.owner(), "receiver"), BEAN);
            }
            Map<Object, Origin> fields = scanner.scan(call.owner(), signature, given, onward);
            scanner.exposedSignaturesOf(call.owner()).forEach(each -> scanner.scan(call.owner(), each, fields, onward));
        } else if (call.origins().containsValue(BEAN)
                || nested && !scanner.exposedSignaturesOf(call.owner()).contains(signature)) {
            Method method = ofBean && call.originOf(0).equals(BEAN) ? resolveCalledMethod(call) : null;
            if (method != null && call.virtual() && findLockedDeclaration(method).isPresent()) {
                found.accept(findLockedDeclaration(method).orElseThrow(), call);
            } else if ((ofBean || nested)
                    && (method == null || !call.virtual() || !isEntryPoint(findImplementation(method)))) {
                scanner.scan(call.owner(), signature, call.origins(), onward);
            }
        }
    }

    private @Nullable Method resolveCalledMethod(CallSite call) {
        return methods.stream().filter(method -> method.getName().equals(call.name())
                && Type.getMethodDescriptor(method).equals(call.descriptor())).findFirst().orElse(null);
    }
}
