package io.redislock.reactor.internal.store;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import reactor.core.scheduler.Scheduler;
import reactor.test.scheduler.VirtualTimeScheduler;

class SubscriptionsTest implements Subscriptions.Channels, KeyWatcher, Time {

    private final VirtualTimeScheduler timers = VirtualTimeScheduler.create();
    private final List<String> events = new ArrayList<>();
    private final Subscriptions subscriptions = new Subscriptions(this, this, key -> true, this);
    private boolean awaited = true;

    @BeforeEach
    void join() {
        subscriptions.open();
        subscriptions.foundBusy("a");
        subscriptions.subscribed("a");
        assertThat(events).containsExactly("any", "subscribe a", "changed a");
        events.clear();
    }

    @Test
    void secondMessageWithoutAReadUnsubscribes() {
        subscriptions.message("a", true);
        IntStream.range(0, 3).forEach(i -> subscriptions.message("a", false));
        subscriptions.unsubscribed("a");

        assertThat(events).containsExactly("changed a", "unsubscribe a");
    }

    @Test
    void messageThatOvertakesTheReplyToAReadIsMadeUpFor() {
        subscriptions.message("a", false);
        subscriptions.message("a", false);
        subscriptions.foundBusy("a");
        subscriptions.unsubscribed("a");

        assertThat(events).containsExactly("changed a", "unsubscribe a", "changed a");
    }

    @Test
    void subscriptionLastsAsLongAsTheWaiting() {
        timers.advanceTimeBy(Duration.ofMinutes(1));
        assertThat(events).isEmpty();

        awaited = false;
        timers.advanceTimeBy(QueueStore.RENEWAL);

        assertThat(events).containsExactly("unsubscribe a");
    }

    @Test
    void subscriptionsAreBounded() {
        IntStream.range(0, 2 * Subscriptions.MOST).forEach(i -> subscriptions.foundBusy("key" + i));
        assertThat(events).hasSize(Subscriptions.MOST - 1);
        assertThat(subscriptions.hasRoom()).isFalse();

        subscriptions.failed("key0");

        assertThat(subscriptions.hasRoom()).isTrue();
    }

    @Test
    void nothingIsSentAfterClosing() {
        subscriptions.close();
        subscriptions.foundBusy("b");
        subscriptions.message("a", false);

        assertThat(events).containsExactly("unwatched");
    }

    @Override
    public void subscribe(String key) {
        events.add("subscribe " + key);
    }

    @Override
    public void unsubscribe(String key) {
        events.add("unsubscribe " + key);
    }

    @Override
    public void changed(String key) {
        events.add("changed " + key);
    }

    @Override
    public void mayHaveChanged(Predicate<String> keys) {
        events.add("any");
    }

    @Override
    public void unwatched(Predicate<String> keys) {
        events.add("unwatched");
    }

    @Override
    public boolean isAwaited(String key) {
        return awaited;
    }

    @Override
    public long nanoTime() {
        return timers.now(TimeUnit.NANOSECONDS);
    }

    @Override
    public long wallMillis() {
        return nanoTime() / 1_000_000;
    }

    @Override
    public Scheduler timers() {
        return timers;
    }
}
