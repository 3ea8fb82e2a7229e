package io.redislock.spring.boot.internal.locked;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.KeyChange;
import io.redislock.internal.protocol.WireText;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Warns if two scheduled jobs have a key in common, and the minimum hold of one makes the other skip its runs. A job is
 * a method of a bean, so a method that two beans inherit is two jobs. Beans are told apart by name, because a scope may
 * create the same bean again.
 */
final class SharedJobKeyWarning {

    @GuardedBy("this")
    private final Map<String, Map<String, Job>> jobsByKeyAndName = new HashMap<>();

    record Job(Method method, JobSchedule schedule, List<String> keys, boolean skipIfBusy, LockOptions options,
            LockedMethodWarnings warnings) {

        private boolean isSkippedBy(Job other) {
            return skipIfBusy && !(sharesItsLock() && other.sharesItsLock()) && options.waitAtMost()
                    .map(ScheduledJobWarnings.minimumHold(other.options)::minus)
                    .filter(uncovered -> uncovered.compareTo(Duration.ZERO) > 0)
                    .filter(uncovered -> schedule.follows(other.schedule, uncovered) || schedule.isUnreadable()
                            || other.schedule.isUnreadable()).isPresent();
        }

        private boolean sharesItsLock() {
            return options.isReadLock() || options.permits().orElse(1) > 1;
        }
    }

    /** Only the first rival is named, so that many beans of one class draw one line each. */
    void warnIfKeyIsShared(String beanName, Job job) {
        if (job.warnings().isSuppressed(LockedMethodWarnings.REPEATED_JOB)) {
            return;
        }
        String name = beanName + "." + job.method().getName();
        for (String key : job.keys()) {
            addAndFindRival(key, name, job).ifPresent(rival -> job.warnings().warnUnlessSuppressed(
                    LockedMethodWarnings.REPEATED_JOB,
                    "the jobs " + rival + " and " + name + " both have the key " + WireText.shown(key)
                            + ", so the minimum hold of one skips the runs of the other that fall within it",
                    "Give each job its own key: for an inherited job, override the method in each class, with "
                            + "@Scheduled and @Locked. " + KeyChange.WARNING + "."));
        }
    }

    private synchronized Optional<String> addAndFindRival(String key, String name, Job job) {
        Map<String, Job> jobs = jobsByKeyAndName.computeIfAbsent(key, added -> new LinkedHashMap<>());
        if (jobs.containsKey(name)) {
            return Optional.empty();
        }
        Optional<String> rival = jobs.entrySet().stream()
                .filter(other -> job.isSkippedBy(other.getValue()) || other.getValue().isSkippedBy(job))
                .map(Map.Entry::getKey).findFirst();
        jobs.put(name, job);
        return rival;
    }
}
