package io.redislock.reactor.internal.inspection;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Builds the default instance name, {@code application@host:pid}, by which operators can tell who holds a lock.
 * Initializing this class may read a file to find the host name, but never queries DNS.
 */
public final class DefaultInstanceName {

    private static final int MAX_PART_LENGTH = 80;
    private static final String HOST_AND_PID_SUFFIX = "@" + truncateAndSanitize(readHostName()) + ":"
            + ProcessHandle.current().pid();

    private DefaultInstanceName() {
    }

    /**
     * @param application the application's name, or {@code null} to use the name of the main class or jar. The command
     *     line's arguments are left out, because they may be secret.
     */
    public static String forApplication(@Nullable String application) {
        return truncateAndSanitize(application != null ? application
                : System.getProperty("sun.java.command", "java").split(" ", 2)[0].replaceAll(".*[/\\\\]", ""))
                + HOST_AND_PID_SUFFIX;
    }

    private static String readHostName() {
        try {
            return Files.readString(Path.of("/proc/sys/kernel/hostname")).strip();
        } catch (IOException notLinux) {
            Map<String, String> variables = System.getenv();
            return variables.getOrDefault("COMPUTERNAME", variables.getOrDefault("HOSTNAME", "unknown-host"));
        }
    }

    private static String truncateAndSanitize(String part) {
        return part.substring(0, Math.min(MAX_PART_LENGTH, part.length())).replaceAll("[\\p{C}\\p{Z}]", "-");
    }
}
