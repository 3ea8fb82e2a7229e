package io.redislock.spring.boot.internal.locked;

import io.redislock.internal.protocol.WireText;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.internal.Findings;
import io.redislock.spring.boot.internal.LocksNotStartedException;
import io.redislock.spring.boot.internal.Mistake;
import io.redislock.spring.boot.internal.StartupMistakes;
import io.redislock.spring.boot.internal.jobs.Job;
import io.redislock.spring.boot.internal.jobs.JobEnvironment;
import io.redislock.spring.boot.internal.jobs.JobSchedule;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.context.aot.AbstractAotProcessor;
import org.springframework.core.ReactiveAdapter;
import org.springframework.core.env.Environment;

/** Checks an annotation and the signature of its method, and makes a {@link LockedMethod} of them. */
record LockedMethodParser(LazyLocksBeanLookup locks, Environment environment, JobEnvironment jobs,
        StartupMistakes refusals) {

    /** Returns nothing if the annotation is invalid, which has then been added to the refusals. */
    Optional<LockedMethod> parse(LockedAnnotationDeclaration declaration) {
        try {
            return Optional.of(parse(declaration, new Findings(declaration.method(), declaration.locked(), refusals)));
        } catch (LocksNotStartedException invalid) {
            refusals.add(invalid);
            return Optional.empty();
        }
    }

    private LockedMethod parse(LockedAnnotationDeclaration declaration, Findings findings) {
        Method method = declaration.method();
        Locked locked = declaration.locked();
        ReactiveAdapter adapter = LockedReturnTypeChecks.requireLazyResult(method, locked.skipIfBusy(), findings);
        if (!MethodReflection.isOverridable(method)) {
            throw findings.invalid("the method is private, static or final, so Spring cannot put a lock around it",
                    "Make it a method that a subclass could override; in Kotlin, open.", null);
        }
        checkAttributes(locked, findings);
        List<LockedKey> keys = (locked.keys().length > 0 ? Stream.of(locked.keys()) : Stream.of(locked.value()))
                .map(text -> new LockedKey(declaration, text, locked.keys().length > 0, findings)).toList();
        boolean hasProperties = !Boolean.getBoolean(AbstractAotProcessor.AOT_PROCESSING); // they may be set later
        LockedOptions options = new LockedOptions(locked, jobs::resolve,
                hasProperties && finishesByProperty(adapter), LockedReturnTypeChecks.dropsPooledBuffers(method),
                findings);
        Job job = !hasProperties ? null : new Job(method, locked, new JobSchedule(method, options.placeholders()),
                keys.stream().flatMap(key -> key.constantKeys().stream()).toList(), options.onLibraryDefaults(),
                adapter == null || adapter.supportsEmpty(), findings);
        if (job != null) {
            if (keys.stream().noneMatch(LockedKey::callsCode)) { // a key with the date in it is new for each run
                job.checkHoldEndsWithinPeriod();
            }
            job.checkOtherInstancesSkip();
        }
        return new LockedMethod(method, adapter, locks, keys, options, job, jobs,
                ResponseBodyGuard.of(method, findings, environment));
    }

    private static void checkAttributes(Locked locked, Findings findings) {
        if (locked.finishOnCancel() && locked.stopOnCancel()) {
            throw findings.invalid("it has both finishOnCancel and stopOnCancel",
                    "Keep finishOnCancel if the method writes, or stopOnCancel if a cancel may stop it halfway.", null);
        }
        if ((locked.keys().length == 0) == locked.value().isEmpty()) {
            throw findings.invalid(locked.value().isEmpty() ? "it has no key" : "it has both value and keys",
                    "Write either @Locked(\"'order:' + #id\") or @Locked(keys = {\"#from\", \"#to\"}).", null);
        }
        if (locked.name().contains("${") || locked.name().contains("#")) {
            findings.report(Mistake.AMBIGUITY, "the name " + WireText.shown(locked.name()) + " is taken literally",
                    "Write a fixed name, or set redislock.name.");
        }
        findings.reportUnknownSuppressions();
    }

    /** Read from the environment, because a test slice has no {@code RedisLockProperties} bean. */
    private boolean finishesByProperty(@Nullable ReactiveAdapter adapter) {
        return Binder.get(environment).bind("redislock.finish-methods-on-cancel", Boolean.class).orElse(false)
                && (adapter == null || !adapter.isMultiValue());
    }
}
