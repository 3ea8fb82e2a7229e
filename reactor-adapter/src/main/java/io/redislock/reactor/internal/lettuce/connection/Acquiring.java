package io.redislock.reactor.internal.lettuce.connection;

/** How the locks on one connection are acquired, which depends on what its server can do. */
public enum Acquiring {

    /** By the script, because a lock that was acquired without one could not be released where scripts do not run. */
    FIRST,
    /** By plain commands, which cost the server a fraction of the script. */
    PLAIN,
    /** By the script, because the server has refused the plain commands: Redis before 7.0. */
    SCRIPT
}
