package io.redislock.reactor.internal.overload;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

/** Sizes are megabytes of a heap of 256. */
class FreedMemoryTest {

    private final FreedMemory freed = new FreedMemory(156, 10);

    @Test
    void heapThatOnlyGrowsHasFreedNothing() {
        freed.observe(200, 15);
        freed.observe(246, 20);

        assertThat(freed.bytes()).isZero();
    }

    @Test
    void fallsAddUpUnderASteadyBacklog() {
        freed.observe(200, 10);
        freed.observe(170, 10);
        freed.observe(190, 10);
        freed.observe(180, 10);

        assertThat(freed.bytes()).isEqualTo(40);
    }

    @Test
    void pagesThatWentStraightToNewCallsCount() {
        freed.observe(256, 20);
        freed.observe(256, 25);
        freed.observe(196, 25);

        assertThat(freed.bytes()).isEqualTo(110);
    }
}
