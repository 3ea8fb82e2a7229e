package io.redislock.reactor.internal.lettuce.replicas;

import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

import static java.time.Duration.ZERO;
import static org.assertj.core.api.Assertions.assertThat;

/** Exact timings, and servers that cannot be started here. {@code ConnectedReplicasTest} has the real ones. */
class RequiredReplicaCounterTest {

    private static final Duration MOMENT = Duration.ofMillis(50);
    private static final Duration SECOND = Duration.ofSeconds(1);
    private static final String NO_REPLICA = "sync_full:0\r\nconnected_slaves:0\r\nmaster_repl_offset:90\r\n";
    private static final String MIGRATION_INFO_LINE = "mem_cluster_slot_migration_output_buffer:0";

    private final RequiredReplicaCounter counter = new RequiredReplicaCounter();

    @Test
    void newcomerCountsUntilAWaitForItTimesOutAndAgainOnceItAcknowledges() {
        assertThat(counter.countRequired(NO_REPLICA, ZERO)).isZero();

        assertThat(counter.countRequired(online(0, 0), SECOND)).as("that WAIT was not for it").isOne();
        assertThat(counter.countRequired(online(0, 0), ZERO)).isOne();
        assertThat(counter.countRequired(online(0, 0), MOMENT)).isZero();
        assertThat(counter.countRequired(online(0, 9), ZERO)).isZero();
        assertThat(counter.countRequired(online(1, 9), SECOND)).isOne();
    }

    @Test
    void replicaThatReconnectsIsLeftOutOnlyAfterAFurtherSnapshot() {
        counter.countRequired(online(50, 0), ZERO);

        assertThat(counter.countRequired(online(0, 0), ZERO)).isOne();
        assertThat(counter.countRequired(online(0, 0), MOMENT)).isOne();
        assertThat(counter.countRequired(online(0, 0).replace("sync_full:1", "sync_full:2"), MOMENT))
                .isZero();
    }

    @Test
    void snapshotThatWasUnderWayAtTheFirstReplyIsAFurtherOne() {
        assertThat(counter.countRequired(online(0, 0).replace("online", "wait_bgsave"), ZERO)).isZero();

        assertThat(counter.countRequired(online(0, 0), ZERO)).isOne();
        assertThat(counter.countRequired(online(0, 0), MOMENT)).isZero();
    }

    @Test
    void replicaOfUnknownAgeCountsUntilItShowsLifeWithoutAcknowledging() {
        assertThat(counter.countRequired(online(0, 0), ZERO)).isOne();
        assertThat(counter.countRequired(online(0, 0), MOMENT)).isOne();
        for (int lag = 1; lag < 60; lag++) {
            assertThat(counter.countRequired(online(0, lag), SECOND)).isOne();
        }

        assertThat(counter.countRequired(online(0, 0), MOMENT)).isZero();
        assertThat(counter.countRequired(online(0, 100), ZERO)).isZero();
    }

    @ParameterizedTest
    @ValueSource(strings = {
        "slave0:ip=::1,port=1,state=online,offset=0,lag=0\r\nmaster_repl_offset:0",
        "slave0:ip=::1,port=1,state=online,offset=0,lag=0",
        "slave0:ip=::1,port=1,state=online,lag=0\r\nmaster_repl_offset:90",
        "slave0:ip=::1,port=1,state=unheard_of,offset=0,lag=0\r\nmaster_repl_offset:90",
        "master_repl_offset:90"})
    void replicaWithAmbiguousDetailsAlwaysCounts(String details) {
        counter.countRequired(NO_REPLICA, ZERO);

        for (int wait = 0; wait < 5; wait++) {
            assertThat(counter.countRequired("connected_slaves:1\r\n" + details, SECOND)).isOne();
        }
    }

    @ParameterizedTest
    @CsvSource({"1," + MIGRATION_INFO_LINE + ",0", "0," + MIGRATION_INFO_LINE + ",2", "1,used_memory:1,2"})
    void unlistedReplicasCountUnlessTheServerCanHaveMigrationLinks(int cluster, String memory, int expected) {
        String replication = "connected_slaves:2\r\n";
        assertThat(counter.countRequired(replication, ZERO)).isEqualTo(2);
        assertThat(counter.chooseInfoSections(0)).isEmpty();

        assertThat(counter.countRequired(replication + memory + "\r\ncluster_enabled:" + cluster,
                MOMENT))
                .isEqualTo(expected);

        counter.countRequired(NO_REPLICA, ZERO);
        assertThat(counter.chooseInfoSections(1)).containsExactly("replication");
        assertThat(counter.chooseInfoSections(SECOND.toNanos())).as("now and then").isEmpty();
    }

    private static String online(int offset, int lag) {
        return "sync_full:1\r\nconnected_slaves:1\r\nslave0:ip=::1,port=1,state=online,offset=" + offset
                + ",lag=" + lag + "\r\nmaster_repl_offset:90\r\n";
    }
}
