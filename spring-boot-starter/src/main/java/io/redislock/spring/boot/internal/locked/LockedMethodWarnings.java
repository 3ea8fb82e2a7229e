package io.redislock.spring.boot.internal.locked;

import io.redislock.reactor.internal.thread.AsyncLogger;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

import io.redislock.internal.protocol.WireText;
import io.redislock.spring.boot.Locked;
import org.springframework.util.ClassUtils;

/** Logs the warnings about one {@link Locked} method: things that work, but probably not as the author intended. */
public final class LockedMethodWarnings {

    /** These names are the values of {@link Locked#suppressWarnings()}. */
    public static final String SELF_CALL = "self-call";
    static final String LATE_BODY = "late-body";
    public static final String HTTP_CLIENT = "http-client";
    public static final String LISTENER = "listener";
    public static final String KAFKA_LISTENER = "kafka-listener";
    public static final String MESSAGE_LISTENER = "message-listener";
    public static final String NATIVE_IMAGE = "native-image";
    static final String REPEATED_JOB = "repeated-job";
    static final String SHORT_HOLD = "short-hold";
    static final String SKIPPED_RETRY = "skipped-retry";
    static final String POOLED_BUFFERS = "pooled-buffers";
    private static final List<String> SUPPRESSIBLE_NAMES = List.of(SELF_CALL, LATE_BODY, HTTP_CLIENT, LISTENER,
            KAFKA_LISTENER, MESSAGE_LISTENER, NATIVE_IMAGE, REPEATED_JOB, SHORT_HOLD, SKIPPED_RETRY, POOLED_BUFFERS);

    private static final AsyncLogger LOG = AsyncLogger.of(Locked.class);

    private final Method method;
    private final List<String> suppressedNames;
    private final Set<String> reportedFindings = ConcurrentHashMap.newKeySet();

    public LockedMethodWarnings(Method method, Locked locked) {
        this.method = method;
        this.suppressedNames = List.of(locked.suppressWarnings());
    }

    /** Every distinct finding is kept in memory, so its text must not contain the arguments of a call. */
    void warnOnce(String finding, String remedy) {
        if (reportedFindings.add(finding)) {
            LOG.warnSynchronouslyIfAllowed("@Locked on " + ClassUtils.getQualifiedMethodName(method) + ": " + finding
                    + ". " + remedy);
        }
    }

    public void warnUnlessSuppressed(String name, String finding, String remedy) {
        if (!isSuppressed(name)) {
            warnOnce(finding, remedy + " If this is intended, set suppressWarnings = \"" + name + "\" on "
                    + method.getName() + ".");
        }
    }

    public boolean isSuppressed(String name) {
        return suppressedNames.contains(name);
    }

    void warnOfUnknownSuppressions() {
        suppressedNames.stream().filter(name -> !SUPPRESSIBLE_NAMES.contains(name)).forEach(name ->
                warnOnce("suppressWarnings does not know " + WireText.shown(name),
                        "It takes " + SUPPRESSIBLE_NAMES + "."));
    }
}
