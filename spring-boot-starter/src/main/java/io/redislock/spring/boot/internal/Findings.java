package io.redislock.spring.boot.internal;

import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.spring.boot.Locked;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.util.ClassUtils;

/** Takes the findings about one {@link Locked} method, and logs, refuses or ignores each by its {@link Mistake}. */
public final class Findings {

    /** The logger of {@code Locked}, for what concerns an annotated method. */
    public static final AsyncLogger LOG = AsyncLogger.of(Locked.class);

    private final Method method;
    private final List<String> suppressedNames;
    private final StartupMistakes refusals;
    private final Set<String> logged = ConcurrentHashMap.newKeySet();

    public Findings(Method method, Locked locked, StartupMistakes refusals) {
        this.method = method;
        this.suppressedNames = List.of(locked.suppressWarnings());
        this.refusals = refusals;
    }

    public void report(Mistake mistake, String finding, String remedy) {
        report(mistake, true, finding, remedy);
    }

    /**
     * Every distinct warning is kept in memory, so a finding must not contain the arguments of a call.
     *
     * @param certain false if correct code draws this finding too, which makes it a warning whatever its kind
     */
    public void report(Mistake mistake, boolean certain, String finding, String remedy) {
        report(mistake, certain, finding, remedy, this);
    }

    /** Reports a mistake in one call of this method, which the annotation of the calling method may allow too. */
    public void reportCall(Findings caller, Mistake mistake, String finding, String remedy) {
        if (!caller.isSuppressed(mistake)) {
            report(mistake, true, finding, remedy, caller);
        }
    }

    private void report(Mistake mistake, boolean certain, String finding, String remedy, Findings whereToSuppress) {
        Mistake.Severity severity = certain ? mistake.severity : Mistake.Severity.WARNING;
        if (isSuppressed(mistake) || (severity == Mistake.Severity.WARNING && !logged.add(finding))) {
            return;
        }
        String description = "@Locked on " + ClassUtils.getQualifiedMethodName(method) + ": " + finding + ".";
        String action = mistake == Mistake.AMBIGUITY ? remedy : remedy + " If this is intended, set suppressWarnings "
                + "= \"" + mistake.suppressionName + "\" on " + whereToSuppress.method.getName() + ".";
        switch (severity) {
            case REFUSAL -> refusals.add(new LocksNotStartedException(description, action, null));
            case BAD_ARGUMENT -> throw new IllegalArgumentException(description + " " + action);
            case WARNING -> LOG.warnSynchronouslyIfAllowed(description + " " + action);
        }
    }

    /** Returns the exception for an annotation that cannot be carried out at all, which no name can allow. */
    public LocksNotStartedException invalid(String why, String remedy, @Nullable Exception cause) {
        return new LocksNotStartedException("@Locked on " + ClassUtils.getQualifiedMethodName(method)
                + " cannot work: " + why + ".", remedy, cause);
    }

    public boolean isSuppressed(Mistake mistake) {
        return mistake != Mistake.AMBIGUITY && suppressedNames.contains(mistake.suppressionName);
    }

    public void reportUnknownSuppressions() {
        List<String> known = Stream.of(Mistake.values()).filter(mistake -> mistake != Mistake.AMBIGUITY)
                .map(mistake -> mistake.suppressionName).toList();
        suppressedNames.stream().filter(name -> !known.contains(name)).forEach(name -> report(Mistake.AMBIGUITY,
                "suppressWarnings does not know " + WireText.shown(name), "It takes " + known + "."));
    }
}
