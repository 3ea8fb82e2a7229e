package io.redislock.spring.boot.internal.jobs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.internal.protocol.KeyChange;
import io.redislock.internal.protocol.WireText;
import io.redislock.spring.boot.internal.Mistake;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.BooleanSupplier;

/**
 * Finds scheduled jobs that share a key and would make each other skip runs. That happens if one has a minimum hold, or
 * if both claim the same ticks. A method that two beans inherit is two jobs. Beans are told apart by name, because a
 * scope may create one again.
 */
public final class SharedJobKeys {

    private record OfBean(String name, Job job, BooleanSupplier isMock) {

        boolean conflictsWith(OfBean other) {
            return (job.isSkippedBy(other.job) || other.job.isSkippedBy(job) || job.sharesTicksWith(other.job))
                    && !isMock.getAsBoolean() && !other.isMock.getAsBoolean();
        }
    }

    @GuardedBy("this")
    private final Map<String, Map<String, OfBean>> jobsByKeyAndName = new HashMap<>();

    /**
     * Reports only the first conflict on each key, so that many beans of one class do not cause a finding for every
     * pair.
     *
     * @param isMock asked only after a conflict has been found, because it initializes the mocking library
     */
    public synchronized void checkAndAdd(String beanName, Job job, BooleanSupplier isMock) {
        if (!job.schedule().mayBeActive() || job.findings().isSuppressed(Mistake.REPEATED_JOB)) {
            return;
        }
        OfBean added = new OfBean(beanName + "." + job.method().getName(), job, isMock);
        for (String key : job.keys()) {
            Map<String, OfBean> jobs = jobsByKeyAndName.computeIfAbsent(key, absent -> new LinkedHashMap<>());
            if (!jobs.containsKey(added.name)) {
                jobs.values().stream().filter(added::conflictsWith).findFirst()
                        .ifPresent(rival -> report(key, rival, added));
            }
            jobs.put(added.name, added);
        }
    }

    private static void report(String key, OfBean rival, OfBean added) {
        Job job = added.job;
        job.findings().report(Mistake.REPEATED_JOB, job.schedule().isReadable() && rival.job.schedule().isReadable(),
                "the jobs " + rival.name + " and " + added.name + " both have the key " + WireText.shown(key)
                        + (job.sharesTicksWith(rival.job) ? " and the same cron, so only one of them would run a tick"
                                : ", so the minimum hold of one skips the runs of the other that fall within it"),
                "Give each job its own key: for an inherited job, override the method in each class, with @Scheduled "
                        + "and @Locked. " + KeyChange.WARNING + ".");
    }
}
