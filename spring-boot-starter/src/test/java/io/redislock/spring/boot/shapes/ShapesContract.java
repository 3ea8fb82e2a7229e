package io.redislock.spring.boot.shapes;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import io.redislock.spring.boot.shapes.ShapeApplication.Advice;
import io.redislock.spring.boot.shapes.ShapeApplication.CallTranscripts;
import io.redislock.spring.boot.support.FlushedLog;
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
 * Crosses the {@link BeanShape shapes} that are nested in a subclass with each {@link BeanCreation} and both kinds of
 * proxy. Each case runs with and without transactions, and has two oracles:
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
    private static final Set<BeanCreation> ALWAYS_LOCKING = Set.of(BeanCreation.REPOSITORY,
            BeanCreation.INTERFACE_ONLY_PROXY);

    private final List<BeanShape> shapes = BeanShape.allIn(getClass());

    @TestFactory
    Stream<DynamicTest> methodIsLockedOrItsBeanIsRejected() {
        return Stream.of(BeanCreation.values())
                .flatMap(beanCreation ->
                        Stream.of(new ShapeApplication(beanCreation, true), new ShapeApplication(beanCreation, false)))
                .flatMap(application -> shapes.stream().filter(application.beanCreation().appliesTo)
                        .collect(Collectors.partitioningBy(BeanShape::mayFailTheStart)).values().stream()
                        .flatMap(group -> cases(application, group)));
    }

    private static Stream<DynamicTest> cases(ShapeApplication application, List<BeanShape> group) {
        if (group.isEmpty()) {
            return Stream.empty();
        }
        Map<BeanShape, CallTranscripts> transactions = application.run(Advice.TRANSACTIONS, group);
        Map<BeanShape, CallTranscripts> locks = application.run(Advice.LOCKS, group);
        Map<BeanShape, CallTranscripts> both = application.run(Advice.BOTH, group);
        return group.stream().map(shape -> {
            String name = shape.name() + " in " + application;
            return dynamicTest(name, () -> {
                assertNeverRunsWhileBusy(name, locks.get(shape));
                assertNeverRunsWhileBusy(name + " with transactions", both.get(shape));
                boolean transactional = hasTransactions(transactions.get(shape));
                if (transactional || ALWAYS_LOCKING.contains(application.beanCreation())) {
                    assertLocksOrIsRejected(name, shape, locks.get(shape), LOCKED);
                    assertLocksOrIsRejected(name + " with transactions", shape, both.get(shape),
                            transactional ? "transaction, " + LOCKED : LOCKED);
                }
            });
        });
    }

    private static void assertNeverRunsWhileBusy(String name, CallTranscripts transcripts) {
        assertThat(transcripts.whileBusy()).as(name).noneMatch(call -> call.matches("(transaction, )?ran .*"));
    }

    private static void assertLocksOrIsRejected(String name, BeanShape shape, CallTranscripts transcripts,
            String expected) {
        if (shape.mayBeRejected() && transcripts.whileFree().stream().allMatch(call -> call.startsWith("refused"))) {
            return;
        }
        assertThat(transcripts.whileBusy()).as(name).containsOnly("busy");
        assertThat(transcripts.whileFree()).as(name).containsOnly(expected);
    }

    private static boolean hasTransactions(CallTranscripts transcripts) {
        return !transcripts.whileFree().isEmpty()
                && transcripts.whileFree().stream().allMatch(IN_A_TRANSACTION::equals);
    }

    /** Otherwise a mistake in a shape would switch off its second oracle. */
    @Test
    void everyClassHasTransactionsAsAComponent() {
        assertThat(shapes).filteredOn(BeanCreation.COMPONENT.appliesTo).isNotEmpty().allSatisfy(shape ->
                assertThat(Stream.of(new ShapeApplication(BeanCreation.COMPONENT, false),
                        new ShapeApplication(BeanCreation.COMPONENT, true)))
                        .anyMatch(application ->
                                hasTransactions(application.run(Advice.TRANSACTIONS, List.of(shape)).get(shape))));
    }

    /** Bridges, {@code super} calls and what Kotlin generates look like self-calls in bytecode. */
    @Test
    @ExtendWith(OutputCaptureExtension.class)
    void noSoundShapeDrawsAWarning(CapturedOutput output) {
        List<BeanShape> sound = shapes.stream().filter(shape -> !shape.mayFailTheStart()).toList();
        for (BeanCreation beanCreation : List.of(BeanCreation.COMPONENT, BeanCreation.REPOSITORY)) {
            new ShapeApplication(beanCreation, true)
                    .run(Advice.BOTH, sound.stream().filter(beanCreation.appliesTo).toList());
        }

        assertThat(FlushedLog.read(output)).doesNotContain("@Locked on");
    }
}
