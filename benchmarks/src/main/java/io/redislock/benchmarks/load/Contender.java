package io.redislock.benchmarks.load;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.EnumMap;
import java.util.Map;

import io.lettuce.core.RedisURI;
import io.redislock.benchmarks.clients.BlockingClient;
import io.redislock.benchmarks.clients.EndpointApplication;
import io.redislock.benchmarks.clients.LockClient;
import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.clients.LockedApplication;
import io.redislock.benchmarks.clients.TransactionalApplication;
import reactor.core.publisher.Mono;

/**
 * Another process that wants locks. It does what the lines on its standard input say, answers each with a line, and
 * ends with its input, so that none outlives the program. {@link ContenderProcess} is the other end.
 */
final class Contender {

    private final String uri;
    private final PrintStream answers;
    private final Map<LockLibrary, LockClient> clients = new EnumMap<>(LockLibrary.class);
    private LockedApplication application;
    private TransactionalApplication transactions;
    private int port;
    private CounterLoad counter;

    private Contender(String uri, PrintStream answers) {
        this.uri = uri;
        this.answers = answers;
    }

    /** The first line of the input is the URI of the server. */
    public static void main(String[] arguments) {
        PrintStream answers = System.out;
        // What a library prints must not look like an answer.
        System.setOut(System.err);
        try {
            BufferedReader orders = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
            new Contender(orders.readLine(), answers).obey(orders);
        } catch (IOException | RuntimeException failure) {
            failure.printStackTrace();
        } finally {
            // Not closing the clients first: a lock that is held is nobody's any more, as its keys are not used again.
            Runtime.getRuntime().halt(0);
        }
    }

    private void obey(BufferedReader orders) throws IOException {
        for (String order = orders.readLine(); order != null; order = orders.readLine()) {
            try {
                obey(order.split(" "));
            } catch (RuntimeException failure) {
                failure.printStackTrace();
                answer("failed " + String.valueOf(failure).replace('\n', ' '));
            }
        }
    }

    private void obey(String[] words) {
        if (words[0].equals("spin")) {
            new Thread(() -> Computation.compute(Duration.ofHours(1).toNanos())).start();
            answer("spinning");
            return;
        }
        LockLibrary library = LockLibrary.valueOf(words[1]);
        LockClient client = client(library);
        switch (words[0]) {
            case "open" -> answer("opened");
            case "contend" -> contend(client, words[2], Integer.parseInt(words[3]), Double.parseDouble(words[4]),
                    Long.parseLong(words[5]));
            case "count" -> count(client, words[2], Integer.parseInt(words[3]), Double.parseDouble(words[4]),
                    Long.parseLong(words[5]));
            case "request" -> {
                new MixedLoad(client, counter()).requestOneByOne(Integer.parseInt(words[2]));
                answer("requested");
            }
            case "mix" -> answer("mixed " + new MixedLoad(client, counter())
                    .runBeside(Job.valueOf(words[2]), Double.parseDouble(words[3])).format());
            case "serve" -> answer("serving " + serve());
            case "call" -> answer("rate " + calls(client, library, Integer.parseInt(words[2]),
                    Boolean.parseBoolean(words[3]), Double.parseDouble(words[4])));
            case "block" -> answer("rate " + ThreadLoad.perSecond((BlockingClient) client, library,
                    Integer.parseInt(words[2]), Integer.parseInt(words[3]), Double.parseDouble(words[4])));
            case "annotated" -> answer("rate " + annotated(Integer.parseInt(words[2]), Double.parseDouble(words[3])));
            case "transactional" -> answer("rate "
                    + transactional(Integer.parseInt(words[2]), Double.parseDouble(words[3])));
            case "get" -> answer("rate "
                    + requests(words[2], Integer.parseInt(words[3]), words[4], Double.parseDouble(words[5])));
            case "wait" -> waitFor(client, words[2]);
            case "hold" -> answer("bytes " + LockFootprint.held(client, library, Integer.parseInt(words[2])));
            case "queue" -> answer("bytes " + LockFootprint.waiting(
                    client, library, Integer.parseInt(words[2]), Integer.parseInt(words[3])));
            default -> throw new IllegalArgumentException("unknown order " + words[0]);
        }
    }

    private LockClient client(LockLibrary library) {
        return clients.computeIfAbsent(library, absent -> absent.open(RedisURI.create(uri)));
    }

    private void contend(LockClient client, String key, int waiters, double seconds, long startNanos) {
        // The monotonic clock is the machine's, so that all processes can begin together.
        Load.sleep((startNanos - System.nanoTime()) / 1e9);
        GrantLoad load = GrantLoad.on(client, key, waiters, seconds);
        answer("granted " + load.perSecond() + " " + load.worstWaitMillis());
    }

    private CounterLoad counter() {
        if (counter == null) {
            counter = new CounterLoad(uri);
        }
        return counter;
    }

    private void count(LockClient client, String key, int callers, double seconds, long startNanos) {
        CounterLoad load = counter();
        Load.sleep((startNanos - System.nanoTime()) / 1e9);
        CounterLoad.Turn turn = load.run(client, key, callers, seconds);
        answer("counted " + turn.load().perSecond() + " " + turn.load().worstWaitMillis() + " " + turn.increments());
    }

    /** @param hot whether all callers want one key */
    private static double calls(LockClient client, LockLibrary library, int callers, boolean hot, double seconds) {
        return CycleLoad.perSecond(library.key("call:"),
                key -> client.withLock(hot ? library.key("hot") : key, Mono.just(true)), callers, callers, seconds);
    }

    private double annotated(int callers, double seconds) {
        if (application == null) {
            application = LockedApplication.start(uri).getBean(LockedApplication.class);
        }
        return CycleLoad.perSecond("", application::charge, callers, callers, seconds);
    }

    private double transactional(int callers, double seconds) {
        if (transactions == null) {
            transactions = TransactionalApplication.start(uri).getBean(TransactionalApplication.class);
        }
        return CycleLoad.perSecond("", transactions::book, callers, callers, seconds);
    }

    private int serve() {
        if (port == 0) {
            port = EndpointApplication.start(uri, client(LockLibrary.REDISSON), client(LockLibrary.REDISSON_DEFAULT));
        }
        return port;
    }

    private double requests(String route, int connections, String ending, double seconds) {
        try (HttpLoad load = new HttpLoad(serve(), connections, ending)) {
            return load.perSecond(route, seconds);
        }
    }

    private void waitFor(LockClient client, String key) {
        var granted = client.acquire(key)
                .map(grant -> {
                    answer("held " + System.nanoTime());
                    return grant;
                })
                .flatMap(grant -> grant.release().then())
                .toFuture();
        answer("waiting");
        Mono.fromFuture(granted).block(Duration.ofSeconds(60));
        answer("released");
    }

    private synchronized void answer(String line) {
        answers.println(line);
        answers.flush();
    }
}
