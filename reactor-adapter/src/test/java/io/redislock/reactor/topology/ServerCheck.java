package io.redislock.reactor.topology;

import io.lettuce.core.RedisURI;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.LockStoreContract;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.junit.platform.launcher.listeners.SummaryGeneratingListener;
import org.junit.platform.launcher.listeners.TestExecutionSummary;

import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

/** Runs the contract of a store on servers that are given by their URIs, and prints a table, which is Markdown. */
public final class ServerCheck {

    private static GivenServer server;

    private final List<List<String>> rows = new ArrayList<>();
    private boolean passed = true;

    ServerCheck(String... uris) {
        if (uris.length == 0) {
            throw new IllegalArgumentException("No server to check. Name some with -Dredis=redis://host:port");
        }
        rows.add(List.of("Server", "Version", "Mode", "Protocol", "Busy locks", "Contract"));
        rows.add(List.of("---", "---", "---", "---", "---", "---"));
        for (String uri : uris) {
            rows.add(check(RedisURI.create(uri)));
        }
    }

    /** Exits with 1 when a server fails. */
    public static void main(String... uris) {
        ServerCheck check = new ServerCheck(uris);
        System.out.println(check);
        System.exit(check.passed() ? 0 : 1);
    }

    /** Whether all servers keep the contract. */
    boolean passed() {
        return passed;
    }

    @Override
    public String toString() {
        int last = rows.get(0).size() - 1;
        String format = IntStream.range(0, last)
                .map(column -> rows.stream().mapToInt(row -> row.get(column).length()).max().orElseThrow())
                .mapToObj(width -> "%-" + width + "s | ")
                .collect(Collectors.joining("", "| ", "%s |"));
        return rows.stream()
                .map(row -> String.format(format, row.toArray()))
                .collect(Collectors.joining(System.lineSeparator()));
    }

    private List<String> check(RedisURI uri) {
        try (GivenServer given = new GivenServer(uri)) {
            server = given;
            TestExecutionSummary summary = runContract();
            passed &= summary.getTotalFailureCount() == 0;
            return List.of(uri.toString(), given.version(), given.mode(), given.protocol(),
                    given.store.isWatched("contract:") ? "wake-ups" : "polling", inWords(summary));
        } catch (RuntimeException e) {
            passed = false;
            return List.of(uri.toString(), "", "", "", "", reason(e));
        }
    }

    private static TestExecutionSummary runContract() {
        SummaryGeneratingListener listener = new SummaryGeneratingListener();
        LauncherFactory.create().execute(LauncherDiscoveryRequestBuilder.request()
                .selectors(selectClass(Contract.class))
                .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "false") // no BlockHound
                .build(), listener);
        return listener.getSummary();
    }

    private static String inWords(TestExecutionSummary summary) {
        return summary.getFailures().stream().findFirst()
                .map(first -> summary.getTotalFailureCount() + " of " + summary.getTestsFoundCount()
                        + " failed, such as " + first.getTestIdentifier().getDisplayName() + ": "
                        + reason(first.getException()))
                .orElse("passed");
    }

    private static String reason(Throwable failure) {
        Throwable cause = failure;
        while (cause.getCause() != null) {
            cause = cause.getCause();
        }
        return String.valueOf(cause.getMessage()).strip().replaceAll("\\s+", " ");
    }

    static final class Contract extends LockStoreContract {

        private static final Duration SOON = Duration.ofSeconds(3);

        @Override
        protected LockStore store() {
            return server.store;
        }

        @Override
        protected String raw(String anyKey) {
            return server.commands.get(anyKey);
        }

        /** Some servers agree to report changes, and then do not. */
        @Test
        void changeIsReportedUnlessTheServerHasRefusedTo() {
            store().query(key, Await.PATIENCE).block(); // connects to this node of a Cluster
            assumeTrue(Await.within(SOON, () -> store().isWatched(key.onTheWire())));
            store().query(key, Await.PATIENCE).block();

            server.commands.set(key.onTheWire(), "changed");

            Await.until("the change is reported", () -> server.changedKeys.contains(key.onTheWire()));
        }

        @AfterEach
        void deleteKeys() {
            server.commands.del(key.onTheWire(), key.companion());
        }
    }
}
