/**
 * The library's own threads, the logger that runs on one of them, and the choice of where the application's code runs.
 * Read "Threads" in {@code docs/architecture.md} first, and then {@code LibraryThreads}. The spare threads for blocking
 * functions are in {@code SpareThreadPoolRegistry}, in the package {@code spare}.
 *
 * <p><b>The engine</b> has no thread of its own. It reaches timers and threads only through {@code TimeSource}, and
 * {@code ArchitectureTest} keeps Reactor's shared schedulers out of it.
 *
 * <p><b>The application's code</b> is called only through two classes, which both use an
 * {@code InlineOrOffloadExecutor}. {@code CallbackThreadChooser} keeps that code off the timers. On an event loop,
 * {@code EventLoopBudget.deliver} decides whether a signal stays, and {@code ProcessorDemand} only advises it.
 * {@code LossNotifier} gives each handler of a loss its own task. A grant is moved from the event loop to another
 * thread only once its lease is being renewed.
 */
@NullMarked
package io.redislock.reactor.internal.thread;

import org.jspecify.annotations.NullMarked;
