package io.redislock.spring.boot.internal.locked;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.params.provider.Arguments.arguments;

import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.internal.Findings;
import io.redislock.spring.boot.internal.LocksNotStartedException;
import io.redislock.spring.boot.internal.StartupMistakes;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.util.ClassUtils;
import reactor.core.publisher.Mono;

/** A key that would lock nothing is an error; a doubtful one is used, with one warning. */
@ExtendWith(OutputCaptureExtension.class)
class LockedKeyTest {

    private static final Method PAY = ClassUtils.getMethod(Renaming.class, "pay", Object.class);

    static Stream<Arguments> identities() {
        return Stream.of(
                arguments("'order:' + #id", new Id()),
                arguments("#id.toString()", new Id()),
                arguments("'order:%s'.formatted(#id)", new Id()),
                arguments("'order:' + #id.part + 'a'", new Composite(new Id())),
                arguments("'order:' + #id", new Composite(new Id())),
                arguments("'order:' + #id", new Composite(new byte[1])),
                arguments("'order:' + #id", new Composite(List.of(Optional.of(Map.of(1, new Id()))))),
                arguments("'order:' + #id", (Runnable) System::gc));
    }

    @ParameterizedTest
    @MethodSource("identities")
    void objectWithoutToStringIsRejected(String expression, Object id) {
        assertThatIllegalArgumentException().isThrownBy(() -> key(expression).of(new Object[] {id}))
                .withMessageContainingAll("Renaming.pay", "has no toString()", "#order.id");
    }

    @Test
    void failedEvaluationNamesTheMethod() {
        assertThatIllegalArgumentException().isThrownBy(() -> key("#id.idd").of(new Object[] {"7"}))
                .withMessageContainingAll("Renaming.pay", "idd");
        assertThatIllegalArgumentException().isThrownBy(() -> key("#id").of(new Object[] {new Id()}))
                .withMessageContainingAll("Renaming.pay", "Id to java.lang.String");
    }

    @ParameterizedTest
    @ValueSource(strings = {"'sync:' + @region.name()", "${job.key}", "sync:${job.key}", "#{@region.name()}",
        "@region.name() + #id"})
    void keyFromABeanOrPropertyFailsTheStartupWithTheAlternatives(String expression) {
        assertThatThrownBy(() -> key(expression)).isInstanceOf(LocksNotStartedException.class)
                .hasMessageContainingAll("cannot use beans or properties", "redislock.key-prefix", "withLock")
                .hasMessageNotContaining("quotes");
    }

    @Test
    void keyThatNeedsABeanForSomeArgumentsFailsThoseCallsWithTheAlternatives() {
        LockedKey key = key("#id == 7 ? @region.name() : #id");

        assertThatIllegalArgumentException().isThrownBy(() -> key.of(new Object[] {7}))
                .withMessageContainingAll("cannot use beans or properties", "redislock.key-prefix", "withLock");
    }

    @ParameterizedTest
    @ValueSource(strings = {"#root.targetClass", "#root.targetClass.name + ':' + #id", "#root.args[0]",
        "#id + #root.getMethodName()", "methodName + ':' + #id", "tenant() + #id", "#this.id", "#root[0]",
        "'%s:%s'.formatted(#root.methodName, #id)", "#root.methodName ?: #id", "{#id, target.name}",
        "(#root.methodName + #id).trim()", "#root.args[0] == null ? 'none' : #id"})
    void keyThatAlwaysReadsTheRootObjectFailsTheStartup(String expression) {
        assertThatThrownBy(() -> key(expression)).isInstanceOf(LocksNotStartedException.class)
                .hasMessageContainingAll("Renaming.pay", "no root object", "arguments", "text in quotes", "T(");
    }

    static Stream<Arguments> doubtful() {
        return Stream.of(
                arguments("'order:' + #id", null, "order:null", "?:"),
                arguments("'order:' + #id.part", new Composite(null), "order:null", "?:"),
                arguments("'order:' + #id", Map.of(1, 2), "order:{1=2}", "joined into one key"),
                arguments("'' + #id", new Hashed(), Hashed.class.getName() + "@7", "hash code"),
                arguments("'depot:' + #id", Depot.NORTH, "depot:NORTH", "name()"),
                arguments("#id", Depot.NORTH, "NORTH", Depot.class.getName()),
                arguments("'depot:' + #id.part", new Composite(Depot.NORTH), "depot:NORTH", "name()"),
                arguments("'${app}:' + #id", 7, "${app}:7", "redislock.key-prefix"),
                arguments("'order:#id'", 7, "order:#id", "outside the quotes"),
                arguments("'order:#{id}'", 7, "order:#{id}", "outside the quotes"),
                arguments("'order:${id}'", 7, "order:${id}", "redislock.key-prefix"),
                arguments("'sync:#{@region.name()}'", 7, "sync:#{@region.name()}", "cannot use beans or properties"),
                arguments("'order:{id}'", 7, "order:{id}", "not safe in a rolling deploy"),
                arguments("'order:' + '{orderId}'", 7, "order:{orderId}", "all calls share one lock"),
                arguments("'order:{id.number}'", 7, "order:{id.number}", "'order:' + #id"));
    }

    @ParameterizedTest
    @MethodSource("doubtful")
    void suspiciousKeyIsKeptWithOneWarning(
            String expression, @Nullable Object id, String expected, String warning, CapturedOutput log) {
        LockedKey key = key(expression);

        assertThat(List.of(key.of(new Object[] {id}), key.of(new Object[] {id}))).containsOnly(List.of(expected));
        assertThat(log).containsOnlyOnce("Renaming.pay").contains(warning);
    }

    static Stream<Arguments> joinedOrAsynchronous() {
        return Stream.of(
                arguments("#id", List.of(1, 2), "joined into one key"),
                arguments("'order:' + #id", new int[] {1, 2}, "joined into one key"),
                arguments("'order:' + #id.part", new Composite(Set.of(1)), "joined into one key"),
                arguments("'order:' + {#id}", List.of(1, 2), "joined into one key"),
                arguments("'order:' + #id", Mono.just(7), "publisher or future"),
                arguments("'order:' + #id.toString()", Mono.just(7), "publisher or future"));
    }

    @ParameterizedTest
    @MethodSource("joinedOrAsynchronous")
    void collectionOrPublisherIsRejected(String expression, Object id, String reason) {
        assertThatIllegalArgumentException().isThrownBy(() -> key(expression).of(new Object[] {id}))
                .withMessageContainingAll("Renaming.pay", reason);
    }

    static Stream<Arguments> ownTextsWithAnIdentityHash() {
        return Stream.of(
                arguments("'order:' + #id", new Bytes(7)),
                arguments("#id.toString()", new Bytes(7)),
                arguments("'order:' + #id.part + 'a'", new Composite(new Bytes(7))),
                arguments("'order:' + #id", new Composite(List.of(new Bytes(7)))));
    }

    @ParameterizedTest
    @MethodSource("ownTextsWithAnIdentityHash")
    void identityHashInAnOwnToStringIsRejected(String expression, Object id) {
        assertThatIllegalArgumentException().isThrownBy(() -> key(expression).of(new Object[] {id}))
                .withMessageContainingAll("Renaming.pay", "identity hash", Bytes.class.getName());
    }

    @Test
    void collectionThatTheKeyJoinsItselfIsKept() {
        assertThat(key("T(String).join('/', #id)").of(new Object[] {List.of("a", "b")})).containsExactly("a/b");
    }

    static Stream<Arguments> sound() {
        return Stream.of(
                arguments("'user:' + #id", "Ada@example.org", "user:Ada@example.org"),
                arguments("'depot:' + #id.name()", Depot.NORTH, "depot:NORTH"),
                arguments("'depot:' + #id.toString()", Depot.NORTH, "depot:north"),
                arguments("'state:' + #id", Thread.State.NEW, "state:NEW"),
                arguments("'order:' + #id.size", new Bytes(7), "order:7"),
                arguments("'Shop@1f:' + #id.size", new Bytes(7), "Shop@1f:7"),
                arguments("'order:' + #orderId", 7, "order:7"),
                arguments("'{id}:' + #a0", 7, "{id}:7"),
                arguments("'{identity}:report'", 7, "{identity}:report"),
                arguments("'order:' + #id", "null,java.lang.Object@1f", "order:null,java.lang.Object@1f"),
                arguments("'order:' + (#id ?: 'none')", null, "order:none"),
                arguments("'order:' + #id[0]", List.of(1, 2), "order:1"),
                arguments("'order:' + #id.size()", List.of(1, 2), "order:2"),
                arguments("#id ?: #root.methodName", 7, "7"),
                arguments("#id > 0 ? #id : methodName", 7, "7"),
                arguments("#root?.methodName ?: #id", 7, "7"),
                arguments("'order:' + #id[number]", Map.of("number", 7), "order:7"),
                arguments("'order:' + {number: #id}['number']", 7, "order:7"),
                arguments("'order:' + #id.^[part > 0].part", List.of(new Composite(7)), "order:7"),
                arguments("'' + #id", new Composite(7), "Composite[part=7]"),
                arguments("#id", new UUID(0, 7), "00000000-0000-0000-0000-000000000007"));
    }

    @ParameterizedTest
    @MethodSource("sound")
    void soundKeyGetsNoWarning(String expression, @Nullable Object id, String expected, CapturedOutput log) {
        assertThat(key(expression).of(new Object[] {id})).containsExactly(expected);
        assertThat(log).doesNotContain("@Locked");
    }

    @Test
    void typeIsFoundOnAThreadWhoseLoaderDoesNotKnowIt() {
        LockedKey key = key("T(" + Keys.class.getName() + ").order(#id)");
        ClassLoader before = ClassUtils.overrideThreadContextClassLoader(ClassLoader.getPlatformClassLoader());
        try {
            assertThat(key.of(new Object[] {7})).containsExactly("order:7");
        } finally {
            Thread.currentThread().setContextClassLoader(before);
        }
    }

    @Test
    void unreadableCollectionBesideTheKeyDoesNotFailIt() {
        List<Integer> lines = new ArrayList<>(List.of(1));
        List<Integer> modifiedConcurrently = lines.subList(0, 1);
        lines.add(2);

        assertThat(key("#id[0]").of(new Object[] {List.of("annulled", modifiedConcurrently)}))
                .containsExactly("annulled");
    }

    @Test
    void positionComesBeforeANameInTheInterface(CapturedOutput log) {
        Method move = ClassUtils.getMethod(Renaming.class, "move", String.class, String.class);

        assertThat(key(move, "#a1", false).of(new Object[] {"x", "y"}))
                .containsExactly("y");
        assertThat(log).contains("is #a0 of the annotated method");
    }

    @Test
    void positionComesBeforeAnEarlierParameterOfThatName(CapturedOutput log) {
        Method swap = ClassUtils.getMethod(Renaming.class, "swap", String.class, String.class);

        assertThat(key(swap, "#p1 + #p2", false).of(new Object[] {"x", "y"}))
                .containsExactly("yy");
        assertThat(log).contains("#p1 is read as #a1");
    }

    @Test
    void oneKeyReadsThePropertiesOfDifferentClasses() {
        LockedKey key = key("'order:' + #id.empty");

        assertThat(Stream.of("", List.of(1), "").flatMap(id -> key.of(new Object[] {id}).stream()))
                .containsExactly("order:true", "order:false", "order:true");
    }

    static Stream<Arguments> several() {
        return Stream.of(
                arguments("#id", "a,b", List.of("a,b")),
                arguments("#id", List.of(1, 2), List.of("1", "2")),
                arguments("#id", new long[] {1, 2}, List.of("1", "2")),
                arguments("#id", Set.of(), List.of()),
                arguments("#id.keySet()", Map.of("a", 1), List.of("a")),
                arguments("{'a', 'b'}", 7, List.of("a", "b")),
                arguments("#id.!['order:' + #this]", new int[] {1, 2}, List.of("order:1", "order:2")),
                arguments("#id.!['order:' + part]", List.of(new Composite(1)), List.of("order:1")));
    }

    @ParameterizedTest
    @MethodSource("several")
    void eachElementIsAKey(String expression, Object id, List<String> expected, CapturedOutput log) {
        assertThat(keys(expression).of(new Object[] {id})).isEqualTo(expected);
        assertThat(log).doesNotContain("@Locked");
    }

    static Stream<Arguments> badElements() {
        return Stream.of(
                arguments("'order:' + #id", List.of(1, 2), "#ids.!['order:' + #this]"),
                arguments("#id", List.of(List.of(1, 2)), "into one key"),
                arguments("#id", null, "is null"),
                arguments("#id", new String[] {"a", null}, "is null"),
                arguments("#id", Map.of("a", 1), "cannot be evaluated"),
                arguments("#id", Mono.just("a"), "cannot be evaluated"),
                arguments("#id.!['order:' + #this]", List.of(new Id()), "has no toString()"));
    }

    @ParameterizedTest
    @MethodSource("badElements")
    void keysThatWouldLeaveAnElementUnlockedAreRejected(String expression, @Nullable Object id, String reason) {
        assertThatIllegalArgumentException().isThrownBy(() -> keys(expression).of(new Object[] {id}))
                .withMessageContainingAll("Renaming.pay", reason);
    }

    private static LockedKey keys(String expression) {
        return key(PAY, expression, true);
    }

    private static LockedKey key(String expression) {
        return key(PAY, expression, false);
    }

    private static LockedKey key(Method method, String expression, boolean several) {
        LockedAnnotationDeclaration lock = LockedAnnotationDeclaration.findAllIn(Renaming.class).get(method);
        return new LockedKey(lock, expression, several, new Findings(method, lock.locked(), new StartupMistakes()));
    }

    interface Orders {

        @Locked("'order:' + #orderId")
        Mono<Void> pay(Object orderId);

        @Locked("#a1")
        Mono<Void> move(String a1, String a2);
    }

    static class Renaming implements Orders {

        @Override
        public Mono<Void> pay(Object id) {
            return Mono.empty();
        }

        @Override
        public Mono<Void> move(String from, String to) {
            return Mono.empty();
        }

        @Locked("#p1 + #p2")
        public Mono<Void> swap(String p1, String p2) {
            return Mono.empty();
        }
    }

    public static class Keys {

        public static String order(int id) {
            return "order:" + id;
        }
    }

    public enum Depot {
        NORTH;

        @Override
        public String toString() {
            return "north";
        }
    }

    static class Id {
    }

    static class Hashed {

        @Override
        public boolean equals(@Nullable Object other) {
            return other instanceof Hashed;
        }

        @Override
        public int hashCode() {
            return 7;
        }
    }

    /** Its text resembles that of protobuf's {@code ByteString}. */
    record Bytes(int size) {

        @Override
        public String toString() {
            return "<Bytes@%x size=%d>".formatted(System.identityHashCode(this), size);
        }
    }

    record Composite(@Nullable Object part) {
    }
}
