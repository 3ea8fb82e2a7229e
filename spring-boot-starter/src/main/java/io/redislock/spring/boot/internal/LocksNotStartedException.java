package io.redislock.spring.boot.internal;

import org.jspecify.annotations.Nullable;

/** Why locks cannot be had, and what to do about it. Spring Boot prints both when the application does not start. */
public final class LocksNotStartedException extends RuntimeException {

    private static final long serialVersionUID = 1L;

    final String description;
    final String action;

    public LocksNotStartedException(String description, String action, @Nullable Throwable cause) {
        super(description + " " + action, cause);
        this.description = description;
        this.action = action;
    }
}
