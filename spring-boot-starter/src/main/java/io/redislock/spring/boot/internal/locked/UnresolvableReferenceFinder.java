package io.redislock.spring.boot.internal.locked;

import java.util.Optional;
import java.util.Set;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.springframework.expression.spel.SpelNode;
import org.springframework.expression.spel.ast.BeanReference;
import org.springframework.expression.spel.ast.CompoundExpression;
import org.springframework.expression.spel.ast.Elvis;
import org.springframework.expression.spel.ast.InlineList;
import org.springframework.expression.spel.ast.MethodReference;
import org.springframework.expression.spel.ast.OpAnd;
import org.springframework.expression.spel.ast.OpOr;
import org.springframework.expression.spel.ast.Operator;
import org.springframework.expression.spel.ast.PropertyOrFieldReference;
import org.springframework.expression.spel.ast.SpelNodeImpl;
import org.springframework.expression.spel.ast.Ternary;

/**
 * Finds a part of a key expression that fails for all arguments, because it reads a bean or a member of the root
 * object, and a key has neither. Parts that a call may skip, such as the branches of a condition, are not searched: the
 * calls that skip them work.
 */
final class UnresolvableReferenceFinder {

    /** {@code #this} is the root object too, except in a projection or selection, which is not searched. */
    private static final Set<String> ROOT_VARIABLES = Set.of("#root", "#this");

    private UnresolvableReferenceFinder() {
    }

    static Optional<SpelNode> findIn(SpelNode node) {
        if (node instanceof BeanReference || node instanceof PropertyOrFieldReference || node instanceof MethodReference
                || node instanceof CompoundExpression && ROOT_VARIABLES.contains(node.getChild(0).toStringAST())
                        && !isNullSafe(node.getChild(1))) {
            return Optional.of(node);
        }
        return operandsAlwaysEvaluated(node).flatMap(operand -> findIn(operand).stream()).findFirst();
    }

    private static Stream<SpelNode> operandsAlwaysEvaluated(SpelNode node) {
        if (node instanceof Ternary || node instanceof Elvis || node instanceof OpAnd || node instanceof OpOr) {
            return children(node).limit(1);
        }
        if (node instanceof CompoundExpression) {
            // A later step reads the result of the step before it, but the arguments of a method read the root object.
            return Stream.concat(children(node).limit(1), children(node).skip(1)
                    .filter(step -> step instanceof MethodReference && !isNullSafe(step))
                    .flatMap(UnresolvableReferenceFinder::children));
        }
        return node instanceof Operator || node instanceof InlineList ? children(node) : Stream.empty();
    }

    private static boolean isNullSafe(SpelNode step) {
        return ((SpelNodeImpl) step).isNullSafe();
    }

    static Stream<SpelNode> children(SpelNode node) {
        return IntStream.range(0, node.getChildCount()).mapToObj(node::getChild);
    }
}
