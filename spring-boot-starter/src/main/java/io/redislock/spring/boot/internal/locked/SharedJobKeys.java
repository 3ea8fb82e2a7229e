package io.redislock.spring.boot.internal.locked;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.internal.protocol.KeyChange;
import io.redislock.internal.protocol.WireText;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * Finds scheduled jobs that have a key in common, so that the minimum hold of one makes the other skip its runs. A
 * method that two beans inherit is two jobs. Beans are told apart by name, because a scope may create one again.
 */
final class SharedJobKeys {

    @GuardedBy("this")
    private final Map<String, Map<String, Job>> jobsByKeyAndName = new HashMap<>();

    /** Reports only the job's first rival, so that many beans of one class draw one finding each. */
    synchronized void checkAndAdd(String beanName, Job job) {
        if (!job.schedule().mayBeActive() || job.findings().isSuppressed(Mistake.REPEATED_JOB)) {
            return;
        }
        String name = beanName + "." + job.method().getName();
        for (String key : job.keys()) {
            Map<String, Job> jobs = jobsByKeyAndName.computeIfAbsent(key, added -> new LinkedHashMap<>());
            jobs.entrySet().stream().filter(other -> !jobs.containsKey(name)
                    && (job.isSkippedBy(other.getValue()) || other.getValue().isSkippedBy(job)))
                    .findFirst().ifPresent(rival -> job.findings().report(Mistake.REPEATED_JOB,
                            job.schedule().isReadable() && rival.getValue().schedule().isReadable(),
                            "the jobs " + rival.getKey() + " and " + name + " both have the key " + WireText.shown(key)
                                    + ", so the minimum hold of one skips the runs of the other that fall within it",
                            "Give each job its own key: for an inherited job, override the method in each class, "
                                    + "with @Scheduled and @Locked. " + KeyChange.WARNING + "."));
            jobs.put(name, job);
        }
    }
}
