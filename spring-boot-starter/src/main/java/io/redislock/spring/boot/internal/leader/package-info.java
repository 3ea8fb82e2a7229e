/**
 * Implements {@code @Leader} on top of {@code whileLeader}. {@link LeaderFinder} finds the annotated methods, and each
 * {@link LeaderMethod} checks itself. {@link LeaderLifecycle} runs a {@link Candidacy} for each while the context runs.
 * A {@link LeaderStop} lets its locked work finish afterwards. The election itself belongs to the engine.
 */
@NullMarked
package io.redislock.spring.boot.internal.leader;

import org.jspecify.annotations.NullMarked;
