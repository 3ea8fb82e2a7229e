package io.redislock.reactor.internal.lettuce.cluster;

import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

import static org.assertj.core.api.Assertions.assertThat;

class SlotMapTest {

    private final SlotMap slots = new SlotMap(view("a:1", "a:1", 1).nodes());
    private final SlotMap.Refresh refresh = slots.beginRefresh();

    @Test
    void redirectMovesOnlyItsSlot() {
        slots.redirected(7, "a:1", "b:1");
        slots.redirected(7, "a:1", "late:1");

        assertThat(slots.masterOf(7)).isEqualTo("b:1");
        assertThat(slots.takeMoved().stream()).containsExactly(7);
        assertThat(slots.takeMoved().stream()).isEmpty();
    }

    @Test
    void highestEpochWinsInAnyOrder() {
        refresh.apply(view("x:1", "b:1", 2), Set.of("b:1"));
        refresh.apply(view("y:1", "c:1", 3), Set.of("b:1"));
        refresh.apply(view("z:1", "a:1", 1), Set.of("b:1"));

        assertThat(slots.masters()).containsExactly("c:1");
    }

    @Test
    void servingMasterLosesSlotsOnlyWhenItAgrees() {
        assertThat(refresh.apply(view("b:1", "b:1", 2), Set.of("a:1"))).isEmpty();
        assertThat(refresh.apply(new NodeView("a:1", List.of()), Set.of("a:1"))).containsExactly("a:1");

        assertThat(slots.masters()).containsExactly("b:1");
    }

    @Test
    void masterThatMissedAFailoverRegainsItsSlotsOnlyWithANewEpoch() {
        refresh.apply(view("a:1", "a:1", 1), Set.of());
        refresh.apply(view("x:1", "b:1", 2), Set.of());
        slots.beginRefresh().apply(view("a:1", "a:1", 1), Set.of());
        assertThat(slots.masters()).containsExactly("b:1");

        slots.beginRefresh().apply(view("a:1", "a:1", 3), Set.of());
        assertThat(slots.masters()).containsExactly("a:1");
    }

    @Test
    void lateViewDoesNotUndoWhatWasLearnedSince() {
        slots.beginRefresh().apply(view("b:1", "b:1", 2), Set.of());
        slots.redirected(7, "b:1", "c:1");

        refresh.apply(view("a:1", "a:1", 1), Set.of());

        assertThat(slots.masters()).containsExactlyInAnyOrder("b:1", "c:1");
    }

    @Test
    void nodeWithoutAHostIsWhereItWasAsked() {
        refresh.apply(NodeView.parse("b:1", "id :1@2 myself,master - 0 0 1 connected 0-16383", node -> true), Set.of());

        assertThat(slots.masters()).containsExactly("b:1");
    }

    private static NodeView view(String source, String master, int epoch) {
        String flags = source.equals(master) ? "myself,master" : "master";
        return NodeView.parse(source, "id %s@2 %s - 0 0 %s connected 0-16383".formatted(master, flags, epoch),
                node -> true);
    }
}
