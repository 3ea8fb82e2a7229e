package io.redislock.spring.boot.support;

import java.util.List;
import org.springframework.boot.test.context.assertj.AssertableApplicationContext;

/** Reads why an application did not start. */
public final class Refusal {

    private Refusal() {
    }

    /** One line for each mistake in a locked method; none if the application has started. */
    public static List<String> linesOf(AssertableApplicationContext context) {
        Throwable failure = context.getStartupFailure();
        List<String> lines = failure == null ? List.of()
                : failure.getMessage().lines().filter(line -> line.contains("@Locked on ")).toList();
        if (failure != null && lines.isEmpty()) {
            throw new AssertionError("The startup failed for another reason", failure);
        }
        return lines;
    }
}
