/**
 * Estimates whether the heap is nearly full of live data, so that calls can be refused before memory runs out.
 *
 * <p>Read {@code HeapPressureCheck} first. It handles G1, Serial and Parallel itself, and leaves ZGC and Shenandoah to
 * {@code ConcurrentGcHeapCheck}. The other classes are needed only if one of those two collectors has a single
 * generation. Each backlog gets new instances of those classes, which are not thread-safe.
 *
 * <p>In this package, a <em>backlog</em> is the mass of pending calls that builds up under overload, and its size is
 * the number of bytes that those calls are estimated to occupy. A <em>cycle</em> is one garbage collection, and what a
 * cycle has <em>left</em> is the heap's usage at its end. A <em>reading</em> is one sample of the heap's usage. All
 * sizes are in bytes.
 *
 * <p>The estimate has these limits:
 * <ul>
 * <li>Calls can still be refused for a while after memory has been freed, or just after the live data has grown
 *     steeply.
 * <li>The heap is not watched under {@code InMemoryLocks}, or if the runtime lacks the module {@code java.management}.
 * <li>Under ZGC and Shenandoah, a runtime without {@code jdk.management} can notice a sudden burst too late.
 * </ul>
 */
@NullMarked
package io.redislock.reactor.internal.overload.heap;

import org.jspecify.annotations.NullMarked;
