/**
 * Scheduled jobs with {@code @Locked}. {@code CronTicks} lets one instance run each tick of a cron. {@code Job} decides
 * which jobs claim their ticks, and refuses the options that would run a job more or less often than intended.
 *
 * <p>Start with {@code SchedulerCall}, which puts a {@code Tick} around all advice. The {@code Tick} is a state
 * machine that competes for a {@code Claim}. The winner takes the job's lock, makes the claim final, and then begins
 * the work. {@code TickReporter} counts and logs the outcome.
 */
@NullMarked
package io.redislock.spring.boot.internal.jobs;

import org.jspecify.annotations.NullMarked;
