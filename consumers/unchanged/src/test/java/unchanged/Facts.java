package unchanged;

import java.util.Set;
import java.util.concurrent.ConcurrentSkipListSet;
import org.jspecify.annotations.Nullable;

/** What one run of an application has seen, as lines that two runs can compare. */
final class Facts {

    static final Set<String> LINES = new ConcurrentSkipListSet<>();

    private Facts() {
    }

    /** Leaves out the addresses and the numbers of generated classes, which differ between runs. */
    static void add(String subject, @Nullable Object value) {
        String text = value instanceof Class<?> type ? type.getName() : String.valueOf(value);
        LINES.add((subject + ": " + text).replaceAll("(\\$\\$Lambda|\\$Proxy|jdk\\.proxy)[$/\\dxa-f]*|@\\p{XDigit}{5,}",
                "$1"));
    }

    static void addThread(String subject) {
        add(subject + " thread", Thread.currentThread().getName().replaceAll("\\d+", "N"));
    }
}
