package io.redislock.spring.boot.internal;

/** The kinds of mistakes in a {@code @Locked} method, each with its name in {@code suppressWarnings} and its effect. */
public enum Mistake {

    SELF_CALL("self-call", Severity.REFUSAL),
    CIRCULAR_LISTENER("listener", Severity.REFUSAL),
    KAFKA_LISTENER("kafka-listener", Severity.REFUSAL),
    MESSAGE_LISTENER("message-listener", Severity.REFUSAL),
    NATIVE_IMAGE("native-image", Severity.REFUSAL),
    FROZEN_PROXY("frozen-proxy", Severity.REFUSAL),
    BLOCKING_TRANSACTION("blocking-transaction", Severity.REFUSAL),
    REPEATED_JOB("repeated-job", Severity.REFUSAL),
    SKIPPED_RUNS("skipped-runs", Severity.REFUSAL),
    SKIPPED_RETRY("skipped-retry", Severity.REFUSAL),
    MISSING_UNIT("missing-unit", Severity.REFUSAL),
    LITERAL_KEY("literal-key", Severity.REFUSAL),
    LATE_BODY("late-body", Severity.REFUSAL),
    KOTLIN_RESULT("kotlin-result", Severity.REFUSAL),
    LOST_EVENT("lost-event", Severity.REFUSAL),
    COLLECTION_KEY("collection-key", Severity.BAD_ARGUMENT),
    IDENTITY_KEY("identity-key", Severity.BAD_ARGUMENT),
    ASYNC_KEY("async-key", Severity.BAD_ARGUMENT),
    NULL_KEY("null-key", Severity.BAD_ARGUMENT),
    HTTP_CLIENT("http-client", Severity.WARNING),
    SHORT_HOLD("short-hold", Severity.WARNING),
    POOLED_BUFFERS("pooled-buffers", Severity.WARNING),
    /** It has no name, because its remedy states the intent in the code itself. */
    AMBIGUITY("", Severity.WARNING);

    /** A refusal fails the startup, or later the creation of the bean or the call. A bad argument fails its call. */
    enum Severity { REFUSAL, BAD_ARGUMENT, WARNING }

    final String suppressionName;
    final Severity severity;

    Mistake(String suppressionName, Severity severity) {
        this.suppressionName = suppressionName;
        this.severity = severity;
    }
}
