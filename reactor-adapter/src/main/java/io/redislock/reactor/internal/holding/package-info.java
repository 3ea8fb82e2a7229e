/**
 * Manages a lease from its grant to its release: renewal, loss, handoff, and the release itself. Start with
 * {@link HeldLease}, which creates the parts described below and gives them a {@link HeldLeaseState} to read.
 * {@link LeaseServices} holds what all leases use. The package reaches the waiters only through
 * {@link LocalWaitersLeaseListener}.
 *
 * <h2>The states of a lease</h2>
 *
 * <p>{@code Lease}, in the core module, implements this state machine. A lease's deadline counts from before the
 * command that acquired or extended it was sent.
 * <pre>
 *              an extension fails
 *   HELD  ---------------------------&gt;  SUSPECT
 *    |    &lt;---------------------------     |
 *    |       an extension succeeds         |
 *    +-----------------+-------------------+
 *                      |
 *                      +-- the deadline passes, or another loss is found --&gt; LOST
 *                      |                                                      |
 *                      +-- release --&gt; RELEASED &lt;-- release ------------------+
 * </pre>
 *
 * <h2>The timers of a lease</h2>
 *
 * <p>A lease has up to two timers. {@link Renewal} extends the lease through {@link Extensions}, about every third of
 * the expiry. {@link LeaseExpiryAndMaxHoldTimer} ends the lease at its deadline or its maximum hold time. It runs on a
 * separate timer thread, so that a backlog of other timers cannot delay a loss, and it first fires after one second to
 * have a {@link HolderNoteWriter holder note} written. After a loss, {@link LossNotifier} notifies the subscribers on
 * the loss threads, which cancels the work. {@link BareRenewal} says which bare handles are renewed.
 *
 * <h2>Release and handoff</h2>
 *
 * <p>{@link HolderRelease} either hands the lease off or passes it to {@code ReleaseSender}, which repeats the release
 * until Redis replies or the key has expired. The first local waiter inherits the lease
 * ({@link HolderRelease#handOnTo}) if all of the following are true:
 * <ul>
 *   <li>The work has succeeded on an event loop or in an offloaded task, or a coroutine has returned.
 *   <li>The time slice of this process has not ended.
 *   <li>The waiter's options match the holder's, and at least 95% of the expiry is left.
 *   <li>The lock is not a read lock, a permit, a fenced lock or the lock of a cache entry.
 *   <li>The holder has not read the lock's {@code value()}.
 *   <li>The lease was not lost, revoked or extended, no other command for it may still run, and the key need not stay
 *       for {@code holdAtLeast} or {@code holdAfter}.
 * </ul>
 *
 * <p>In place of the release, {@link SharedLease} then sends a {@code GET} to confirm that the key still has the owner
 * value. The lease keeps its deadline, and only its last holder can see the real owner value, so earlier holders cannot
 * affect it.
 *
 * <p>A reentrant call sends no command. It joins the lease of the enclosing work
 * ({@code ReentrantJoinAndDeadlockCheck}). {@link ReentrantHolders} lists the calls that use a lease, and the last of
 * them to end releases it.
 *
 * <h2>Readers and permits</h2>
 *
 * <p>The readers or permits of a lock share one string key, which lists each holder's deadline and owner value
 * ({@code shared.lua}). The key's TTL serves as the clock for those deadlines. Because there is only one key, slot
 * migration needs no special handling, but commands cost more as holders are added, so {@code SharedKeyCommandBatcher}
 * combines them. One attempt serves up to 64 waiters. A waiting writer bars new readers with a mark in the same key
 * ({@code WaitingWriterMark}).
 *
 * <h2>Revocation</h2>
 *
 * <p>A revocation makes the handles report a loss while the {@code Lease} stays held, so renewal goes on during a slow
 * commit. The release deletes the key only if the cancellation has stopped an {@code ActivityAwaitedAfterCancel} (a
 * function, coroutine or transaction) of each holder. Otherwise the work may still be running, so the release leaves
 * the key to expire, and with it the other keys of the same {@code WorkScope}.
 */
@NullMarked
package io.redislock.reactor.internal.holding;

import org.jspecify.annotations.NullMarked;
