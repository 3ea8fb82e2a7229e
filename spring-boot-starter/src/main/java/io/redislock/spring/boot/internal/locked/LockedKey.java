package io.redislock.spring.boot.internal.locked;

import io.redislock.internal.protocol.KeyChange;
import io.redislock.internal.protocol.WireText;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.internal.Findings;
import io.redislock.spring.boot.internal.LocksNotStartedException;
import io.redislock.spring.boot.internal.Mistake;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.core.convert.TypeDescriptor;
import org.springframework.expression.EvaluationContext;
import org.springframework.expression.EvaluationException;
import org.springframework.expression.ExpressionException;
import org.springframework.expression.PropertyAccessor;
import org.springframework.expression.TypeLocator;
import org.springframework.expression.spel.ExpressionState;
import org.springframework.expression.spel.SpelNode;
import org.springframework.expression.spel.ast.BeanReference;
import org.springframework.expression.spel.ast.ConstructorReference;
import org.springframework.expression.spel.ast.InlineList;
import org.springframework.expression.spel.ast.MethodReference;
import org.springframework.expression.spel.ast.OpPlus;
import org.springframework.expression.spel.ast.StringLiteral;
import org.springframework.expression.spel.ast.VariableReference;
import org.springframework.expression.spel.standard.SpelExpression;
import org.springframework.expression.spel.standard.SpelExpressionParser;
import org.springframework.expression.spel.support.ReflectivePropertyAccessor;
import org.springframework.expression.spel.support.StandardEvaluationContext;
import org.springframework.expression.spel.support.StandardTypeLocator;
import org.springframework.util.ClassUtils;
import org.springframework.util.CollectionUtils;
import org.springframework.util.StringUtils;

/** The key of a {@link Locked} method: an expression over its arguments. */
final class LockedKey {

    private static final List<String> ALWAYS_KNOWN = List.of("this", "root");
    private static final TypeDescriptor TEXT = TypeDescriptor.valueOf(String.class);
    private static final String NO_BEANS_OR_PROPERTIES = "Keys cannot use beans or properties. Set "
            + "redislock.key-prefix for a prefix that all keys share, or build the key in code and call withLock.";
    private static final String NO_NAMES = "Compile with the option -parameters, or write #a0 for the first argument. "
            + "In Kotlin, the option is -java-parameters, and context parameters are the first arguments.";

    private final Method method;
    private final SpelExpression expression;
    private final Findings findings;
    private final List<String> names;
    /** The parameter names where the annotation is written, which may be an interface or a superclass. */
    private final List<String> annotatedNames;
    /** The argument that each variable stands for. */
    private final Map<String, Integer> positions;
    /** Shared by all calls, because an accessor remembers the getters that it has found. */
    private final List<PropertyAccessor> properties = List.of(new ReflectivePropertyAccessor());
    private final TypeLocator types;
    private final boolean spellsNull;
    /** Whether it has a list of one, as in {@code 'order:' + {#id}}. */
    private final boolean hasBraces;
    private final boolean several;
    /** If set, calls that share a key by mistake are dropped, instead of only waiting for each other. */
    private final boolean skipIfBusy;
    /** The parts of the key that Kotlin unboxes, with their value classes, until each has had a value. */
    private final Map<SpelNode, Class<?>> unboxedParts = new ConcurrentHashMap<>();
    /** What the expression yielded at startup, or nothing if it has variables. */
    private final List<String> constantKeys;

    /**
     * @param several whether a collection or an array stands for its elements, as in {@link Locked#keys()}
     * @throws LocksNotStartedException when it could never be a key
     */
    LockedKey(LockedAnnotationDeclaration declaration, String text, boolean several, Findings findings) {
        Method annotated = declaration.annotatedMethod();
        this.method = declaration.method();
        this.skipIfBusy = declaration.locked().skipIfBusy();
        this.several = several;
        this.findings = findings;
        this.names = ParameterNames.of(method).orElse(List.of());
        this.annotatedNames = ParameterNames.of(annotated).orElse(List.of());
        this.positions = declaration.argumentPositions();
        this.types = typesOf(annotated.getDeclaringClass());
        try {
            this.expression = new SpelExpressionParser().parseRaw(text);
        } catch (ExpressionException | IllegalArgumentException malformed) {
            throw findings.invalid("the key is no expression: " + malformed.getMessage(),
                    hasPlaceholder(text) ? NO_BEANS_OR_PROPERTIES
                            : "Write text in quotes, and arguments with a #: @Locked(\"'order:' + #id\").", malformed);
        }
        List<String> literals = nodes(expression.getAST()).filter(StringLiteral.class::isInstance)
                .map(SpelNode::toStringAST).toList();
        this.spellsNull = literals.stream().anyMatch(literal -> literal.contains("null"));
        this.hasBraces = nodes(expression.getAST())
                .anyMatch(node -> node instanceof InlineList && node.getChildCount() == 1);
        List<String> variables = nodes(expression.getAST()).filter(VariableReference.class::isInstance)
                .map(variable -> variable.toStringAST().substring(1)).toList();
        variables.forEach(this::requireArgument);
        literals.forEach(literal -> checkMeantLiterally(literal, variables));
        this.constantKeys = variables.isEmpty() ? requireQuotes() : List.of();
        UnresolvableReferenceFinder.findIn(expression.getAST()).ifPresent(this::refuseReference);
        operands(expression.getAST()).forEach(part -> KotlinValueClassKeyInspector
                .findDeclaredValueClass(method, positions, part.toStringAST())
                .ifPresent(box -> unboxedParts.put(part, box)));
    }

    List<String> constantKeys() {
        return constantKeys;
    }

    boolean callsCode() {
        return nodes(expression.getAST())
                .anyMatch(node -> node instanceof MethodReference || node instanceof ConstructorReference);
    }

    List<String> of(@Nullable Object[] arguments) {
        try {
            return evaluate(arguments);
        } catch (ExpressionException failed) {
            throw badKey("cannot be evaluated: " + failed.getSimpleMessage()
                    + (refersToBean() ? ". " + NO_BEANS_OR_PROPERTIES : ""), failed);
        }
    }

    private List<String> evaluate(@Nullable Object[] arguments) {
        KeyExpressionMistakeDetector parts = new KeyExpressionMistakeDetector(hasBraces);
        EvaluationContext context = context(arguments, parts);
        List<String> keys = several ? each(context, parts)
                : List.of(checked(expression.getValue(context, String.class), context, parts));
        parts.findBoxedValueClassFields(keys).forEach(this::warnOfValueClass);
        unboxedParts.forEach((part, box) -> checkUnboxed(part, box, part.getValue(new ExpressionState(context))));
        return keys;
    }

    private List<String> each(EvaluationContext context, KeyExpressionMistakeDetector parts) {
        List<String> keys = new ArrayList<>();
        for (Object element : elements(expression.getValue(context))) {
            String key = (String) parts.convertValue(element, TypeDescriptor.forObject(element), TEXT);
            keys.add(checked(key, context, parts));
        }
        return keys;
    }

    private static Collection<?> elements(@Nullable Object value) {
        if (value == null || !KeyExpressionMistakeDetector.isCollectionOrArray(value.getClass())) {
            return Collections.singleton(value);
        }
        return value instanceof Collection<?> collection ? collection : CollectionUtils.arrayToList(value);
    }

    private String checked(@Nullable String key, EvaluationContext context, KeyExpressionMistakeDetector parts) {
        if (key == null) {
            throw badKey("is null: " + expression.getExpressionString(), null);
        }
        for (Class<?> type : parts.findClassesWithoutToString(key)) {
            report(Mistake.IDENTITY_KEY, KeyExpressionMistakeDetector.usesObjectDefaultMethod(type, "hashCode"),
                    type.getTypeName() + " has no toString(), so the key contains its hash code, which may differ "
                            + "between instances or processes that mean the same lock",
                    "Use a property that identifies it, such as #order.id, or implement toString().");
        }
        for (Class<?> type : parts.findClassesWithIdentityHash(key)) {
            report(Mistake.IDENTITY_KEY, true, "the key contains the identity hash of a " + type.getTypeName()
                            + ", so each instance has a lock of its own",
                    "Use a text that depends only on its content, such as #id.toStringUtf8() for a ByteString.");
        }
        boolean dropsCalls = skipIfBusy && key.contains("null")
                && operands(expression.getAST()).anyMatch(part -> part.getValue(new ExpressionState(context)) == null);
        if (dropsCalls || !spellsNull && parts.keyContainsNullValue(key)) {
            report(Mistake.NULL_KEY, dropsCalls,
                    "a null in the key is read as the text \"null\", so all such calls share a lock",
                    "Reject the null before the call, or name a default: (#id ?: 'none').");
        }
        if (parts.keyContainsAsyncValue(key)) {
            report(Mistake.ASYNC_KEY, true,
                    "a publisher or future is part of the key, which gets a name such as MonoJust and no value",
                    "Take the value as the argument: id.flatMap(bean::method) in another bean.");
        }
        parts.findEnumWithOtherText().ifPresent(type -> warnOfKey("the key contains the name() of the enum "
                + type.getTypeName() + ", while a key that is concatenated in code contains its toString(), and so is "
                + "another lock", "Call name(), which keeps this key, or toString(), and do the same everywhere."));
        if (parts.mayHaveConvertedCollectionToText()) {
            report(Mistake.COLLECTION_KEY, parts.hasConvertedCollectionToText(),
                    "a collection or an array is joined into one key, so its elements are not locked",
                    "To lock each element, write keys = \"#ids.!['order:' + #this]\".");
        }
        return key;
    }

    private void warnOfValueClass(Field property) {
        Class<?> box = property.getDeclaringClass();
        String name = property.getName();
        String unwrap = ClassUtils.hasMethod(box, "get" + StringUtils.capitalize(name))
                ? ", or unwrap it in this key: #this." + name + " in a projection, #id?." + name + " if it is nullable."
                : ".";
        warnOfKey("the key contains the toString() of the value class " + box.getName()
                        + ", while a plain parameter of that class yields its underlying value, and so another lock",
                "For the same key in both cases, declare override fun toString() = " + name + ".toString()" + unwrap);
    }

    private void checkUnboxed(SpelNode part, Class<?> box, @Nullable Object value) {
        if (value != null && unboxedParts.remove(part) != null
                && KotlinValueClassKeyInspector.printsOtherText(box, value)) {
            warnOfKey("the key contains the underlying value of the value class " + box.getName() + ", while a key "
                    + "that is concatenated in code contains its toString(), and so is another lock",
                    "Let its toString() return the underlying value. Or write " + part.toStringAST()
                            + ".toString(), which keeps this key, and use the underlying value in code.");
        }
    }

    private void warnOfKey(String finding, String remedy) {
        report(Mistake.AMBIGUITY, false, finding, remedy);
    }

    private void report(Mistake mistake, boolean certain, String finding, String remedy) {
        findings.report(mistake, certain, finding, remedy + " " + KeyChange.WARNING + ".");
    }

    private IllegalArgumentException badKey(String why, @Nullable Exception cause) {
        return new IllegalArgumentException(
                "The key of @Locked on " + ClassUtils.getQualifiedMethodName(method) + " " + why, cause);
    }

    private EvaluationContext context(@Nullable Object[] arguments, KeyExpressionMistakeDetector parts) {
        // Not MethodBasedEvaluationContext, which finds the names anew and fills a map with them for every call.
        StandardEvaluationContext context = new StandardEvaluationContext() {
            @Override
            public @Nullable Object lookupVariable(String name) {
                Integer position = positions.get(name);
                Object assigned = super.lookupVariable(name);
                Object argument = assigned != null || position == null ? assigned : arguments[position];
                parts.onArgumentRead(argument);
                return argument;
            }
        };
        context.setTypeConverter(parts);
        context.setPropertyAccessors(properties);
        context.setTypeLocator(types);
        return context;
    }

    /**
     * Finds {@code T(..)} as the annotated class would. The loader of the present thread comes second: Reactor's
     * threads outlive a restart by Spring Boot's devtools, and keep a loader with the classes from before it.
     */
    private static TypeLocator typesOf(Class<?> annotated) {
        TypeLocator own = new StandardTypeLocator(annotated.getClassLoader());
        return name -> {
            try {
                return own.findType(name);
            } catch (EvaluationException unknown) { // a library's annotation may name a class of the application
                return new StandardTypeLocator().findType(name);
            }
        };
    }

    private static Stream<SpelNode> nodes(SpelNode node) {
        return Stream.concat(Stream.of(node), UnresolvableReferenceFinder.children(node).flatMap(LockedKey::nodes));
    }

    /** The parts of a concatenation. */
    private static Stream<SpelNode> operands(SpelNode node) {
        return node instanceof OpPlus ? UnresolvableReferenceFinder.children(node).flatMap(LockedKey::operands)
                : Stream.of(node);
    }

    private void requireArgument(String name) {
        if (!ALWAYS_KNOWN.contains(name) && !positions.containsKey(name)) {
            throw findings.invalid("the method has no argument " + name, ParameterNames.of(method)
                    .map(known -> "Its arguments are: " + String.join(", ", known) + ".").orElse(NO_NAMES), null);
        }
        int own = positions.getOrDefault(name, -1);
        int annotated = annotatedNames.indexOf(name);
        if (annotated >= 0 && own != annotated) {
            warnOfKey("#" + name + " is read as #a" + own + ", but is #a" + annotated
                    + " of the annotated method",
                    "Write the one that you mean, or give the parameters the same names.");
        }
    }

    private void refuseReference(SpelNode reference) {
        throw findings.invalid("the key cannot read " + reference.toStringAST(),
                reference instanceof BeanReference ? NO_BEANS_OR_PROPERTIES
                        : "Unlike that of @Cacheable, this key has no root object. It can use arguments (#id or #a0), "
                                + "text in quotes ('order:') and static members (T(com.acme.Keys).ORDER).", null);
    }

    private void checkMeantLiterally(String literal, List<String> variables) {
        List<String> quoted = positions.keySet().stream().filter(name -> hasVariable(name, literal)).toList();
        boolean constantInBraces = variables.stream().noneMatch(positions::containsKey) // else a hash tag
                && Stream.concat(names.stream(), annotatedNames.stream()).anyMatch(name -> isInBraces(name, literal));
        if (constantInBraces || !quoted.isEmpty() || literal.contains("#{") || literal.contains("${")) {
            report(Mistake.LITERAL_KEY, skipIfBusy && (constantInBraces || !variables.containsAll(quoted)),
                    WireText.shown(literal) + " in the key is taken literally"
                            + (constantInBraces ? ", so all calls share one lock" : ""),
                    hasPlaceholder(literal) ? NO_BEANS_OR_PROPERTIES
                            : "Write arguments outside the quotes: 'order:' + #id.");
        }
    }

    /** Whether the text has a property's placeholder, or an embedded expression that is not about an argument. */
    private boolean hasPlaceholder(String text) {
        return text.contains("${") || text.contains("#{")
                && positions.keySet().stream().noneMatch(name -> hasVariable(name, text) || isInBraces(name, text));
    }

    private boolean refersToBean() {
        return nodes(expression.getAST()).anyMatch(BeanReference.class::isInstance);
    }

    private static boolean hasVariable(String name, String text) {
        return Pattern.compile(Pattern.quote("#" + name) + "(?![a-z0-9])").matcher(text).find();
    }

    private static boolean isInBraces(String name, String literal) {
        return literal.contains("{" + name + "}") || literal.contains("{" + name + ".");
    }

    /** Without its quotes a constant key is an expression too, of things that do not exist. */
    private List<String> requireQuotes() {
        try {
            return evaluate(new Object[method.getParameterCount()]);
        } catch (ExpressionException unquoted) {
            String text = expression.getExpressionString();
            throw findings.invalid("the key cannot be evaluated: " + unquoted.getMessage(),
                    refersToBean() ? NO_BEANS_OR_PROPERTIES
                            : "If " + text + " is the key itself, put it in quotes: @Locked(\"'" + text + "'\").",
                    unquoted);
        } catch (IllegalArgumentException badKey) {
            throw new LocksNotStartedException(String.valueOf(badKey.getMessage()), "Correct the key.", badKey);
        }
    }
}
