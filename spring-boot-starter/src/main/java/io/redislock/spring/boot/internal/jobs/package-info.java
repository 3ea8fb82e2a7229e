/**
 * Scheduled jobs with {@code @Locked}. {@code CronTicks} lets one instance run each tick of a cron. {@code Job} decides
 * which jobs claim their ticks, and refuses the options that would run a job more or less often than intended.
 *
 * <p>Start with {@code SchedulerCall}, which puts a {@code Tick} around all advice. That state machine competes for a
 * {@code Claim}, and makes it final under the job's lock, just before the work begins. {@code TickReporter} counts and
 * logs the outcome.
 */
@NullMarked
package io.redislock.spring.boot.internal.jobs;

import org.jspecify.annotations.NullMarked;
