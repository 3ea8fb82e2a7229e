package io.redislock.spring.boot.internal;

import org.springframework.boot.diagnostics.AbstractFailureAnalyzer;
import org.springframework.boot.diagnostics.FailureAnalysis;
import org.springframework.core.Ordered;
import org.springframework.core.annotation.Order;

/** Shows the two sentences of a {@link LocksNotStartedException} instead of its stack trace. */
@Order(Ordered.HIGHEST_PRECEDENCE) // or Spring Boot would report a cause, such as a NoSuchMethodError, instead
public final class LocksNotStartedFailureAnalyzer extends AbstractFailureAnalyzer<LocksNotStartedException> {

    @Override
    protected FailureAnalysis analyze(Throwable rootFailure, LocksNotStartedException cause) {
        return new FailureAnalysis(cause.description, cause.action, cause);
    }
}
