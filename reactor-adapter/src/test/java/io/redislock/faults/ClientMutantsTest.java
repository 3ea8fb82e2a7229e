package io.redislock.faults;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisConnectionException;
import io.netty.buffer.ByteBufAllocator;
import io.netty.util.ResourceLeakDetector;
import io.redislock.faults.Checker.Violation;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;
import reactor.util.context.Context;

import static org.assertj.core.api.Assertions.assertThat;

/** A run notices what shows in no history. The mutants are real processes, so their log lines are the real ones. */
@Tag("slow")
class ClientMutantsTest {

    @TempDir
    private Path folder;
    private ClientProcess client;

    @AfterEach
    void kill() {
        client.kill();
    }

    @ParameterizedTest
    @CsvSource({"GETS_A_WRONG_REPLY, REPLIES_IN_STEP", "DROPS_OUR_ERROR, NO_DROPPED_ERROR",
        "HANDLES_NO_ERROR, NO_DROPPED_ERROR", "LEAKS, NO_LEAK", "CRASHES_AT_THE_START, NO_CRASH",
        "CRASHES_AT_THE_END, NO_CRASH"})
    void mutantBreaksItsRule(Mutant mutant, Rule rule) throws IOException {
        start(mutant);

        assertThat(violationsAtTheEnd()).extracting(Violation::rule).containsOnly(rule);
    }

    @ParameterizedTest
    @EnumSource(names = {"NONE", "DROPS_ANOTHER_ERROR", "CANNOT_CONNECT"})
    void innocentClientRaisesNoAlarm(Mutant mutant) throws IOException {
        start(mutant);

        assertThat(violationsAtTheEnd()).isEmpty();
    }

    @Test
    void killedClientHasNotCrashed() throws IOException {
        start(Mutant.NONE);

        client.kill();

        assertThat(violationsAtTheEnd()).isEmpty();
    }

    @Test
    void earlyExitIsACrashThatNoLaterKillExcuses() throws IOException {
        start(Mutant.NONE);

        client.order(Client.Order.SURGE, 1);
        client.kill();

        assertThat(violationsAtTheEnd()).extracting(Violation::what).containsExactly("a crashed with exit code 0");
    }

    @ParameterizedTest
    @CsvSource({"true, carry out SURGE", "false, end"})
    void hungClientIsKilledAndLeavesAThreadDump(boolean ordered, String task) throws IOException {
        start(Mutant.HANGS);
        client.setPatience(Duration.ofSeconds(1));

        if (ordered) {
            client.order(Client.Order.SURGE, 1);
        }

        assertThat(violationsAtTheEnd()).extracting(Violation::what)
                .containsExactly("a hung: it did not " + task + " within 1 s");
        assertThat(folder.resolve("a.threads")).content().contains("Mutant.main");
    }

    private void start(Mutant mutant) {
        client = new ClientProcess(Mutant.class, "a", folder, List.of(mutant.name()));
    }

    private List<Violation> violationsAtTheEnd() throws IOException {
        client.stop();
        client.awaitEnd();
        return client.violations();
    }

    /** A client that ends with its input, or at its first order. */
    enum Mutant {
        NONE, GETS_A_WRONG_REPLY, DROPS_OUR_ERROR, DROPS_ANOTHER_ERROR, HANDLES_NO_ERROR, LEAKS, CANNOT_CONNECT,
        CRASHES_AT_THE_START, CRASHES_AT_THE_END, HANGS;

        public static void main(String... args) throws IOException {
            Mutant mutant = valueOf(args[0]);
            switch (mutant) {
                case GETS_A_WRONG_REPLY -> getAWrongReply();
                case DROPS_OUR_ERROR ->
                        Operators.onErrorDropped(StoreFailure.withoutEffect("mutant", null), Context.empty());
                case DROPS_ANOTHER_ERROR -> Operators.onErrorDropped(new IOException(), Context.empty());
                case HANDLES_NO_ERROR -> Mono.error(StoreFailure.withoutEffect("mutant", null)).subscribe();
                case LEAKS -> leak();
                case CANNOT_CONNECT -> throw new RedisConnectionException("mutant");
                case CRASHES_AT_THE_START -> throw new IllegalStateException("mutant");
                default -> { }
            }
            System.out.println("ready");
            System.in.read();
            switch (mutant) {
                case CRASHES_AT_THE_END -> throw new RedisConnectionException("mutant");
                case HANGS -> new CompletableFuture<>().join();
                default -> System.exit(0);
            }
        }

        private static void getAWrongReply() {
            try (EmbeddedRedis server = EmbeddedRedis.start();
                    FaultProxy proxy = FaultProxy.to(server);
                    RedisClient redis = RedisClient.create(proxy.uri())) {
                ReactiveRedisLocks locks = ReactiveRedisLocks.builder(redis)
                        .defaults(Topology.SINGLE.options().commandTimeout(Await.PATIENCE)).build();
                proxy.answerWith(command -> command.equals("GET key") ? ":1" : null);
                locks.query("key").onErrorComplete().then(locks.close()).block();
            }
        }

        /** Netty reports a leak at the first allocation after the buffer was collected. */
        private static void leak() {
            ResourceLeakDetector.setLevel(ResourceLeakDetector.Level.PARANOID);
            for (int i = 0; i < 50; i++) {
                ByteBufAllocator.DEFAULT.directBuffer();
                System.gc();
            }
        }
    }
}
