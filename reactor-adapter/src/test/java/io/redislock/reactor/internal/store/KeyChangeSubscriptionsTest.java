package io.redislock.reactor.internal.store;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.internal.time.TimeSource;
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

class KeyChangeSubscriptionsTest implements KeyChangeSubscriptions.ChannelCommands, KeyWatcher, TimeSource {

    private final VirtualTimeScheduler timers = VirtualTimeScheduler.create();
    private final List<String> events = new ArrayList<>();
    private final KeyChangeSubscriptions subscriptions = new KeyChangeSubscriptions(this, this, key -> true, this);
    private boolean awaited = true;

    @BeforeEach
    void join() {
        subscriptions.startAcceptingSubscriptions();
        subscriptions.subscribeIfAwaited("a");
        subscriptions.onSubscribed("a");
        assertThat(events).containsExactly("any", "subscribe a", "changed a");
        events.clear();
    }

    @Test
    void secondMessageWithoutAReadUnsubscribes() {
        subscriptions.reportChangeOrUnsubscribe("a", true);
        IntStream.range(0, 3).forEach(i -> subscriptions.reportChangeOrUnsubscribe("a", false));
        subscriptions.onUnsubscribed("a");

        assertThat(events).containsExactly("changed a", "unsubscribe a");
    }

    @Test
    void messageThatOvertakesTheReplyToAReadIsMadeUpFor() {
        subscriptions.reportChangeOrUnsubscribe("a", false);
        subscriptions.reportChangeOrUnsubscribe("a", false);
        subscriptions.subscribeIfAwaited("a");
        subscriptions.onUnsubscribed("a");

        assertThat(events).containsExactly("changed a", "unsubscribe a", "changed a");
    }

    @Test
    void subscriptionLastsAsLongAsTheWaiting() {
        timers.advanceTimeBy(Duration.ofMinutes(1));
        assertThat(events).isEmpty();

        awaited = false;
        timers.advanceTimeBy(ProcessQueueStore.RENEWAL_PERIOD);

        assertThat(events).containsExactly("unsubscribe a");
    }

    @Test
    void subscriptionsAreBounded() {
        IntStream.range(0, 2 * KeyChangeSubscriptions.MAX_SUBSCRIPTIONS)
                .forEach(i -> subscriptions.subscribeIfAwaited("key" + i));
        assertThat(events).hasSize(KeyChangeSubscriptions.MAX_SUBSCRIPTIONS - 1);
        assertThat(subscriptions.hasCapacity()).isFalse();

        subscriptions.forgetFailedSubscription("key0");

        assertThat(subscriptions.hasCapacity()).isTrue();
    }

    @Test
    void nothingIsSentAfterClosing() {
        subscriptions.close();
        subscriptions.subscribeIfAwaited("b");
        subscriptions.reportChangeOrUnsubscribe("a", false);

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
    public Scheduler timerScheduler() {
        return timers;
    }
}
