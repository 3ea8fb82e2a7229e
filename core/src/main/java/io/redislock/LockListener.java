package io.redislock;

import java.time.Duration;

/**
 * Receives the events of locks. Every method does nothing by default.
 *
 * <p>Methods are called on the thread on which the event occurs, often an event loop: they must not block. What they
 * throw is logged and changes nothing. The work under a lost lock is cancelled without waiting for {@link #lost}.
 *
 * <pre>
 *   attempts:  busyAttempt*, then one of  acquired | notAcquired | unavailable | abandoned
 *              from the first busy attempt on: waiting ... waitEnded
 *   holding:   acquired, then (extended | suspect)*, then exactly one of  released | lost
 *   releasing: releaseFailed in addition, when Redis did not confirm in time
 * </pre>
 */
public interface LockListener {

    /**
     * A lock was acquired.
     *
     * @param name {@link LockOptions#name(String)}
     * @param key the key as the caller gave it
     * @param waited the time since the subscription
     * @param attempts how many it took, the successful one included
     */
    default void acquired(String name, String key, Duration waited, long attempts) {
    }

    /**
     * An attempt was busy: the key has another owner, or others in this process come first and nothing was sent.
     *
     * @param name {@link LockOptions#name(String)}
     * @param key the key as the caller gave it
     * @param attempt its number, from 1
     */
    default void busyAttempt(String name, String key, long attempt) {
    }

    /**
     * The first attempt was busy, and the caller waits. Exactly one {@link #waitEnded} follows.
     *
     * @param name {@link LockOptions#name(String)}
     * @param key the key as the caller gave it
     */
    default void waiting(String name, String key) {
    }

    /**
     * The wait that began with {@link #waiting} is over, with any outcome.
     *
     * @param name {@link LockOptions#name(String)}
     * @param key the key as the caller gave it
     */
    default void waitEnded(String name, String key) {
    }

    /**
     * The lock stayed busy until the end of the wait.
     *
     * @param name {@link LockOptions#name(String)}
     * @param key the key as the caller gave it
     * @param waited the time since the subscription
     * @param attempts how many were made
     */
    default void notAcquired(String name, String key, Duration waited, long attempts) {
    }

    /**
     * Redis did not answer or answered with an error, too many calls were pending, or the locks were closed.
     *
     * @param name {@link LockOptions#name(String)}
     * @param key the key as the caller gave it
     * @param waited the time since the subscription
     * @param failure what the caller is told
     */
    default void unavailable(String name, String key, Duration waited, LockUnavailableException failure) {
    }

    /**
     * A call was refused because too many are pending. For an acquisition, {@link #unavailable} follows.
     *
     * @param name {@link LockOptions#name(String)}
     * @param key the key as the caller gave it
     */
    default void refused(String name, String key) {
    }

    /**
     * The caller cancelled before there was an outcome.
     *
     * @param name {@link LockOptions#name(String)}
     * @param key the key as the caller gave it
     * @param waited the time since the subscription
     */
    default void abandoned(String name, String key, Duration waited) {
    }

    /**
     * A lease was extended, by hand or by renewal.
     *
     * @param name {@link LockOptions#name(String)}
     * @param key the key as the caller gave it
     */
    default void extended(String name, String key) {
    }

    /**
     * An extension failed, so the lease may end soon. Not repeated before an extension has succeeded.
     *
     * @param name {@link LockOptions#name(String)}
     * @param key the key as the caller gave it
     */
    default void suspect(String name, String key) {
    }

    /**
     * A lease was lost after it was held for this time. Each lock has one end: a loss that is found after
     * {@link #released} was called is only logged.
     *
     * @param name {@link LockOptions#name(String)}
     * @param key the key as the caller gave it
     * @param reason why it was lost
     * @param heldFor the time since it was acquired
     */
    default void lost(String name, String key, LockLoss reason, Duration heldFor) {
    }

    /**
     * A lock was released after it was held for this time.
     *
     * @param name {@link LockOptions#name(String)}
     * @param key the key as the caller gave it
     * @param heldFor the time since it was acquired
     */
    default void released(String name, String key, Duration heldFor) {
    }

    /**
     * Redis did not confirm a release within the command timeout, or a release in the background was given up.
     *
     * @param name {@link LockOptions#name(String)}
     * @param key the key as the caller gave it
     */
    default void releaseFailed(String name, String key) {
    }

    /**
     * An acquisition or extension with {@link LockOptions#connectedReplicas()} found no replica to wait for, so a
     * failover would lose it.
     *
     * @param name {@link LockOptions#name(String)}
     * @param key the key as the caller gave it
     */
    default void unreplicated(String name, String key) {
    }
}
