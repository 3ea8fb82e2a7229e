package io.redislock.spring.boot.shapes;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import io.redislock.spring.boot.Logged;
import io.redislock.spring.boot.shapes.Application.Advice;
import io.redislock.spring.boot.shapes.Application.Seen;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;

/**
 * Crosses the {@link Shape shapes} that are nested in a subclass with each {@link Making} and both kinds of proxy. Each
 * case runs with and without transactions, and has two oracles:
 *
 * <ol>
 *   <li>While another owner holds the key, the body never runs.
 *   <li>Where {@code @Transactional} works without the starter, so does {@code @Locked}, unless the shape is marked
 *       as {@link Refused}.
 * </ol>
 */
@Tag("slow")
public abstract class ShapesContract {

    private static final String IN_A_TRANSACTION = "transaction, ran unlocked, done";
    private static final String LOCKED = "ran locked, done";
    /** These lock even where {@code @Transactional} has no effect, as on an R2DBC repository. */
    private static final Set<Making> PROMISED = Set.of(Making.REPOSITORY, Making.INTERFACE_ONLY_PROXY);

    private final List<Shape> shapes = Shape.allIn(getClass());

    @TestFactory
    Stream<DynamicTest> methodIsLockedOrItsBeanIsRefused() {
        return Stream.of(Making.values())
                .flatMap(making -> Stream.of(new Application(making, true), new Application(making, false)))
                .flatMap(application -> shapes.stream().filter(application.making().suits)
                        .collect(Collectors.partitioningBy(Shape::mayFailTheStart)).values().stream()
                        .flatMap(group -> cases(application, group)));
    }

    private static Stream<DynamicTest> cases(Application application, List<Shape> group) {
        if (group.isEmpty()) {
            return Stream.empty();
        }
        Map<Shape, Seen> transactions = application.run(Advice.TRANSACTIONS, group);
        Map<Shape, Seen> locks = application.run(Advice.LOCKS, group);
        Map<Shape, Seen> both = application.run(Advice.BOTH, group);
        return group.stream().map(shape -> {
            String name = shape.name() + " in " + application;
            return dynamicTest(name, () -> {
                neverRunsWhileBusy(name, locks.get(shape));
                neverRunsWhileBusy(name + " with transactions", both.get(shape));
                boolean transactional = hasTransactions(transactions.get(shape));
                if (transactional || PROMISED.contains(application.making())) {
                    works(name, shape, locks.get(shape), LOCKED);
                    works(name + " with transactions", shape, both.get(shape),
                            transactional ? "transaction, " + LOCKED : LOCKED);
                }
            });
        });
    }

    private static void neverRunsWhileBusy(String name, Seen seen) {
        assertThat(seen.whileBusy()).as(name).noneMatch(call -> call.matches("(transaction, )?ran .*"));
    }

    private static void works(String name, Shape shape, Seen seen, String expected) {
        if (shape.mayBeRefused() && seen.whileFree().stream().allMatch(call -> call.startsWith("refused"))) {
            return;
        }
        assertThat(seen.whileBusy()).as(name).containsOnly("busy");
        assertThat(seen.whileFree()).as(name).containsOnly(expected);
    }

    private static boolean hasTransactions(Seen seen) {
        return !seen.whileFree().isEmpty() && seen.whileFree().stream().allMatch(IN_A_TRANSACTION::equals);
    }

    /** Otherwise a mistake in a shape would switch off its second oracle. */
    @Test
    void everyClassHasTransactionsAsAComponent() {
        assertThat(shapes).filteredOn(Making.COMPONENT.suits).isNotEmpty().allSatisfy(shape ->
                assertThat(Stream.of(new Application(Making.COMPONENT, false), new Application(Making.COMPONENT, true)))
                        .anyMatch(application ->
                                hasTransactions(application.run(Advice.TRANSACTIONS, List.of(shape)).get(shape))));
    }

    /** Bridges, {@code super} calls and what Kotlin generates look like self-calls in bytecode. */
    @Test
    @ExtendWith(OutputCaptureExtension.class)
    void noSoundShapeDrawsAWarning(CapturedOutput output) {
        List<Shape> sound = shapes.stream().filter(shape -> !shape.mayFailTheStart()).toList();
        for (Making making : List.of(Making.COMPONENT, Making.REPOSITORY)) {
            new Application(making, true).run(Advice.BOTH, sound.stream().filter(making.suits).toList());
        }

        assertThat(Logged.all(output)).doesNotContain("@Locked on");
    }
}
