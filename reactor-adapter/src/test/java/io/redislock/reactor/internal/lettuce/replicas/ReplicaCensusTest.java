package io.redislock.reactor.internal.lettuce.replicas;

import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

import static java.time.Duration.ZERO;
import static org.assertj.core.api.Assertions.assertThat;

/** Exact timings, and servers that cannot be started here. {@code ConnectedReplicasTest} has the real ones. */
class ReplicaCensusTest {

    private static final Duration MOMENT = Duration.ofMillis(50);
    private static final Duration SECOND = Duration.ofSeconds(1);
    private static final String NO_REPLICA = "sync_full:0\r\nconnected_slaves:0\r\nmaster_repl_offset:90\r\n";
    private static final String MIGRATES = "mem_cluster_slot_migration_output_buffer:0";

    private final ReplicaCensus census = new ReplicaCensus();

    @Test
    void newcomerCountsUntilAWaitForItTimesOutAndAgainOnceItAcknowledges() {
        assertThat(census.count(NO_REPLICA, ZERO)).isZero();

        assertThat(census.count(online(0, 0), SECOND)).as("that WAIT was not for it").isOne();
        assertThat(census.count(online(0, 0), ZERO)).isOne();
        assertThat(census.count(online(0, 0), MOMENT)).isZero();
        assertThat(census.count(online(0, 9), ZERO)).isZero();
        assertThat(census.count(online(1, 9), SECOND)).isOne();
    }

    @Test
    void replicaThatReconnectsIsLeftOutOnlyAfterAFurtherSnapshot() {
        census.count(online(50, 0), ZERO);

        assertThat(census.count(online(0, 0), ZERO)).isOne();
        assertThat(census.count(online(0, 0), MOMENT)).isOne();
        assertThat(census.count(online(0, 0).replace("sync_full:1", "sync_full:2"), MOMENT)).isZero();
    }

    @Test
    void snapshotThatWasUnderWayAtTheFirstReplyIsAFurtherOne() {
        assertThat(census.count(online(0, 0).replace("online", "wait_bgsave"), ZERO)).isZero();

        assertThat(census.count(online(0, 0), ZERO)).isOne();
        assertThat(census.count(online(0, 0), MOMENT)).isZero();
    }

    @Test
    void replicaOfUnknownAgeCountsUntilItShowsLifeWithoutAcknowledging() {
        assertThat(census.count(online(0, 0), ZERO)).isOne();
        assertThat(census.count(online(0, 0), MOMENT)).isOne();
        for (int lag = 1; lag < 60; lag++) {
            assertThat(census.count(online(0, lag), SECOND)).isOne();
        }

        assertThat(census.count(online(0, 0), MOMENT)).isZero();
        assertThat(census.count(online(0, 100), ZERO)).isZero();
    }

    @ParameterizedTest
    @ValueSource(strings = {
        "slave0:ip=::1,port=1,state=online,offset=0,lag=0\r\nmaster_repl_offset:0",
        "slave0:ip=::1,port=1,state=online,offset=0,lag=0",
        "slave0:ip=::1,port=1,state=online,lag=0\r\nmaster_repl_offset:90",
        "slave0:ip=::1,port=1,state=unheard_of,offset=0,lag=0\r\nmaster_repl_offset:90",
        "master_repl_offset:90"})
    void doubtfulReplicaAlwaysCounts(String details) {
        census.count(NO_REPLICA, ZERO);

        for (int wait = 0; wait < 5; wait++) {
            assertThat(census.count("connected_slaves:1\r\n" + details, SECOND)).isOne();
        }
    }

    @ParameterizedTest
    @CsvSource({"1," + MIGRATES + ",0", "0," + MIGRATES + ",2", "1,used_memory:1,2"})
    void unlistedReplicasCountUnlessTheServerCanHaveMigrationLinks(int cluster, String memory, int expected) {
        String replication = "connected_slaves:2\r\n";
        assertThat(census.count(replication, ZERO)).isEqualTo(2);
        assertThat(census.sections(0)).isEmpty();

        assertThat(census.count(replication + memory + "\r\ncluster_enabled:" + cluster, MOMENT)).isEqualTo(expected);

        census.count(NO_REPLICA, ZERO);
        assertThat(census.sections(1)).containsExactly("replication");
        assertThat(census.sections(SECOND.toNanos())).as("now and then").isEmpty();
    }

    private static String online(int offset, int lag) {
        return "sync_full:1\r\nconnected_slaves:1\r\nslave0:ip=::1,port=1,state=online,offset=" + offset
                + ",lag=" + lag + "\r\nmaster_repl_offset:90\r\n";
    }
}
