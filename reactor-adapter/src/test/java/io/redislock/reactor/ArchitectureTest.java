package io.redislock.reactor;

import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAPackage;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.classes;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;
import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.base.DescribedPredicate;
import com.tngtech.archunit.core.domain.AccessTarget.CodeUnitAccessTarget;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.domain.JavaModifier;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import com.tngtech.archunit.core.importer.ImportOption;
import io.redislock.LockOptions;
import io.redislock.testsupport.ClassCycles;
import java.time.Duration;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;
import reactor.util.retry.Retry;
import reactor.util.retry.RetryBackoffSpec;

/** Who may know whom, in core and in the adapter. */
class ArchitectureTest {

    private static final String INTERNAL = "io.redislock.reactor.internal.";
    private static final JavaClasses MAIN = new ClassFileImporter()
            .withImportOption(ImportOption.Predefined.DO_NOT_INCLUDE_TESTS)
            .importPackages("io.redislock");
    private static final DescribedPredicate<JavaClass> KOTLIN =
            DescribedPredicate.describe("are written in Kotlin", type -> type.isAnnotatedWith("kotlin.Metadata"));

    @Test
    void coreKnowsOnlyTheJdkAndPerformsNoIo() {
        classes().that().resideInAnyPackage("io.redislock", "io.redislock.internal..")
                .should().onlyDependOnClassesThat(resideInAnyPackage("io.redislock", "io.redislock.internal..",
                        "java.io", "java.lang..", "java.math", "java.nio.charset", "java.security", "java.time..",
                        "java.util..", "org.jspecify.annotations"))
                .check(MAIN);
    }

    /** A package that may use {@code time} may also use {@code thread} and {@code tracing}. */
    @ParameterizedTest
    @CsvSource({
        "kept,               composed work time",
        "spare,              time",
        "inspection,         releasing callbacks closing waiting holding work overload store operator time",
        "waiting,            releasing callbacks closing queue holding work overload store operator time",
        "queue,              closing holding store time",
        "holding,            releasing callbacks closing work overload store operator time",
        "releasing,          callbacks closing work store operator time",
        "callbacks,          closing work overload store operator time",
        "closing,            work store operator time",
        "lettuce,            lettuce.socket lettuce.replicas lettuce.connection lettuce.pubsub lettuce.command"
                + " overload store time",
        "lettuce.replicas,   lettuce.socket lettuce.connection lettuce.loop lettuce.command store operator time",
        "lettuce.cluster,    lettuce.socket lettuce.connection lettuce.pubsub lettuce.command store operator time",
        "lettuce.connection, lettuce.sentinel lettuce.socket lettuce.loop lettuce.pubsub lettuce.command overload"
                + " store operator time",
        "lettuce.sentinel,   lettuce.socket lettuce.command operator time",
        "lettuce.socket,     lettuce.loop lettuce.command operator time",
        "lettuce.pubsub,     lettuce.command store time",
        "lettuce.loop,       time",
        "lettuce.command,    store",
        "store.quorum,       overload store time",
        "overload,           overload.heap store operator time",
        "overload.heap,      time",
        "store,              operator time",
        "operator,           time",
        "time,               thread",
        "tracing,            thread",
        "blockhound,         thread",
        "thread,"})
    void eachPackageKnowsOnlyThoseBelow(String name, String below) {
        String packages = below == null ? name : name + " " + below.replace("time", "time thread tracing");
        String[] allowed = Stream.of(packages.split(" "))
                .map(INTERNAL::concat).toArray(String[]::new);

        noClasses().that().resideInAPackage(INTERNAL + name)
                .should().dependOnClassesThat(resideInAPackage("io.redislock.reactor..")
                        .and(DescribedPredicate.not(resideInAnyPackage(allowed))))
                .check(MAIN);
    }

    /** Also covers a package that the list above does not name yet. */
    @Test
    void internalPackagesFormNoCycle() {
        slices().matching(INTERNAL + "(**)").should().beFreeOfCycles().check(MAIN);
    }

    @Test
    void noCycleHasMoreThanSixClasses() {
        assertThat(ClassCycles.ofThisModule()).allSatisfy(cycle -> assertThat(cycle).hasSizeLessThanOrEqualTo(6));
    }

    @Test
    void workKnowsOnlyThePublicHandle() {
        noClasses().that().resideInAPackage(INTERNAL + "work")
                .should().dependOnClassesThat().haveNameMatching(
                        "io.redislock.reactor.(?!internal.(work|spare|time|thread|tracing)|RedisLock$|LockCallable$).*")
                .check(MAIN);
    }

    /** {@code KeptKey} and the Kotlin functions run work themselves. */
    @Test
    void scopeIsSeenThroughItsInterfacesOutsideItsPackage() {
        noClasses().that(DescribedPredicate.not(KOTLIN)).and().resideOutsideOfPackage(INTERNAL + "work")
                .and().haveNameNotMatching(".*\\.(RedisLock|KeptKey(\\$.*)?)")
                .should().callMethodWhere(DescribedPredicate.describe("is an instance method of WorkScope", call ->
                        call.getTargetOwner().getSimpleName().equals("WorkScope") && call.getTarget().resolveMember()
                                .filter(method -> method.getModifiers().contains(JavaModifier.STATIC)).isEmpty()))
                .check(MAIN);
    }

    @Test
    void flightsAcquireOnlyThroughTheApi() {
        noClasses().that().resideInAPackage(INTERNAL + "flight")
                .should().dependOnClassesThat().resideInAnyPackage(INTERNAL + "waiting", INTERNAL + "queue",
                        INTERNAL + "inspection", INTERNAL + "lettuce..", INTERNAL + "store.quorum")
                .check(MAIN);
    }

    @Test
    void composedLocksKnowNothingOfTheEngine() {
        noClasses().that().resideInAnyPackage(INTERNAL + "composed", INTERNAL + "usingwhen")
                .should().dependOnClassesThat().haveNameMatching("io.redislock.reactor."
                        + "(?!internal.(composed|usingwhen|work|operator|time|thread|tracing|store.Unavailable)"
                        + "|RedisLock$|ReactiveRedisLocks$).*")
                .check(MAIN);
    }

    /** The client is the user's, so the API names it. What decides about locks runs on any store. */
    @Test
    void onlyConnectingKnowsLettuce() {
        noClasses().that().resideInAPackage("io.redislock.reactor..")
                .and().resideOutsideOfPackage(INTERNAL + "lettuce..")
                .and().haveNameNotMatching(".*\\.(ReactiveRedisLocks|LocksBuilder|(Default)?FencedWrites)(\\$.*)?")
                // asks Netty only whether the current thread is an event loop
                .and().doNotHaveFullyQualifiedName(INTERNAL + "thread.SharedThread")
                .should().dependOnClassesThat(resideInAnyPackage("io.lettuce..", "io.netty..", INTERNAL + "lettuce.."))
                .check(MAIN);
    }

    @Test
    void optionalLibrariesAreKnownOnlyWhereTheyAreUsed() {
        noClasses().that().resideOutsideOfPackage("io.redislock.reactor.micrometer")
                .should().dependOnClassesThat(resideInAnyPackage("io.micrometer..", "..reactor.micrometer"))
                .check(MAIN);
        noClasses().that(DescribedPredicate.not(KOTLIN))
                .should().dependOnClassesThat(resideInAnyPackage("kotlin..", "kotlinx.."))
                .orShould().dependOnClassesThat(KOTLIN)
                .check(MAIN);
    }

    /** Any code in the application can occupy them. Only the functions that block belong on {@code boundedElastic}. */
    @Test
    void sharedSchedulersAreNotUsed() {
        noClasses().that().doNotHaveFullyQualifiedName(INTERNAL + "time.ReactorSchedulerTimeSource")
                .should().callMethod(Schedulers.class, "parallel").orShould().callMethod(Schedulers.class, "single")
                .check(MAIN);
        noClasses().that().resideOutsideOfPackage(INTERNAL + "work")
                .should().callMethod(Schedulers.class, "boundedElastic").check(MAIN);
    }

    /** Each of Reactor's operators that takes a duration runs on {@code parallel()} unless it is given a scheduler. */
    @Test
    void noOperatorImpliesASharedScheduler() {
        noClasses().that().resideInAPackage("io.redislock.reactor..").should().accessTargetWhere(
                DescribedPredicate.describe("is a timed operator without a scheduler", access ->
                        access.getTargetOwner().getPackageName().equals("reactor.core.publisher")
                                && access.getTarget() instanceof CodeUnitAccessTarget operator
                                && takes(operator, Duration.class) && !takes(operator, Scheduler.class)))
                .check(MAIN);
        assertThat(MAIN)
                .filteredOn(type -> calls(type, Retry.class, "backoff") || calls(type, Retry.class, "fixedDelay"))
                .isNotEmpty().allMatch(type -> calls(type, RetryBackoffSpec.class, "scheduler"));
    }

    private static boolean takes(CodeUnitAccessTarget method, Class<?> parameter) {
        return method.getRawParameterTypes().stream().anyMatch(type -> type.isEquivalentTo(parameter));
    }

    private static boolean calls(JavaClass caller, Class<?> owner, String method) {
        return caller.getMethodCallsFromSelf().stream()
                .anyMatch(call -> call.getTargetOwner().isEquivalentTo(owner) && call.getName().equals(method));
    }

    /** BlockHound would report them when two threads meet there. */
    @Test
    void locksThatBlockThreadsAreNotUsed() {
        noClasses().should().dependOnClassesThat(resideInAPackage("java.util.concurrent.locks..")).check(MAIN);
    }

    /** They drop values, and their first use blocks: see {@code OwnedValue.kt}. */
    @Test
    void awaitsOfKotlinxAreNotUsed() {
        noClasses().should().dependOnClassesThat(resideInAPackage("kotlinx.coroutines.reactive.."))
                .orShould().dependOnClassesThat().haveFullyQualifiedName("kotlinx.coroutines.reactor.MonoKt")
                .check(MAIN);
    }

    /** A native image keeps only what it is told of. Updaters of fields are found by the compiler of the image. */
    @Test
    void reflectionIsOnlyWhereNativeImagesAreToldOfIt() {
        noClasses().that().doNotHaveFullyQualifiedName(INTERNAL + "lettuce.socket.HiddenField")
                .and().doNotHaveFullyQualifiedName(INTERNAL + "spare.SpareThreadPoolRegistry")
                .and().doNotHaveFullyQualifiedName(INTERNAL + "work.UsingWhenStage")
                // reads only fields of the application's hooks, and does without those that an image lacks
                .and().haveNameNotMatching(INTERNAL + "work.SubscriberChain(\\$1)?")
                .should().dependOnClassesThat(resideInAPackage("java.lang.reflect"))
                .orShould().callMethod(Class.class, "forName", String.class)
                .check(MAIN);
        noClasses().that().resideOutsideOfPackage("io.redislock.testsupport")
                .and().doNotHaveFullyQualifiedName("io.redislock.internal.protocol.LockScript")
                // passes a loader on, loads nothing
                .and().doNotHaveFullyQualifiedName(INTERNAL + "spare.SpareThreadPool")
                .should().callMethod(Class.class, "getResourceAsStream", String.class)
                .orShould().callMethod(Class.class, "getResource", String.class)
                .orShould().dependOnClassesThat().areAssignableTo(ClassLoader.class)
                .check(MAIN);
    }

    @Test
    void everyPackageIsNullMarked() {
        assertThat(MAIN.contain(LockOptions.class) && MAIN.contain(ReactiveRedisLocks.class)).isTrue();
        assertThat(MAIN).allSatisfy(type -> assertThat(type.getPackage().isAnnotatedWith(NullMarked.class)).isTrue());
    }
}
