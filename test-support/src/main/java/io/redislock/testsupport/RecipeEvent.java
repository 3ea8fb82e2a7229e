package io.redislock.testsupport;

/** What can happen to a recipe of the manual while its work is running. */
public enum RecipeEvent {

    /** The caller's own {@code timeout} cancels the call. */
    CALLER_TIMEOUT,

    /** The source that feeds the calls fails. */
    SOURCE_FAILURE,

    /** A call or a write that runs beside this one fails. */
    SIBLING_FAILURE,

    /** A step of the work never ends by itself. */
    HANGING_STEP,

    /** The HTTP client leaves before it has its response. */
    DISCONNECT,

    /** The application, or its locks, begin to close. */
    SHUTDOWN,

    /** The lock's key vanishes from Redis. */
    LOSS
}
