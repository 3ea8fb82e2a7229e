package io.redislock.reactor.threads;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.internal.thread.Caller;
import io.redislock.reactor.internal.work.CallerLookup;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.reactivestreams.Subscriber;
import reactor.core.CoreSubscriber;
import reactor.core.Scannable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;

class CallerLookupTest {

    private final List<Subscriber<?>> subscribers = new ArrayList<>();
    private final Mono<Object> call = new Mono<>() {
        @Override
        public void subscribe(CoreSubscriber<? super Object> actual) {
            subscribers.add(actual);
            actual.onSubscribe(Operators.emptySubscription());
        }
    };

    @Test
    void theItemsOfAJobHaveOneCaller() {
        job(100).subscribe();

        assertThat(callers()).hasSize(1);
    }

    @Test
    void narrowStepsInsideAJobHaveItsCaller() {
        Flux.range(0, 100).flatMap(item -> job(3)).subscribe();

        assertThat(callers()).hasSize(1);
    }

    @Test
    void separateSubscriptionsHaveTheirOwnCallers() {
        call.subscribe();
        call.subscribe();

        assertThat(callers()).hasSize(2);
    }

    @Test
    void aJobDoesNotShareItsCallerWithTheRequestsOfAMergedStream() {
        Flux.merge(job(100), job(3)).subscribe();

        assertThat(callers()).hasSize(2);
    }

    @Test
    void aSubscriberThatCannotBeScannedIsItsOwnCaller() {
        Scannable unfinished = attribute -> {
            throw new AssertionError("unsupported");
        };

        assertThat(CallerLookup.find(unfinished).identity()).isSameAs(unfinished);
    }

    /** A {@code cache()} ends a chain, and answers by counting its whole list. */
    @Test
    void theLastSubscriberIsNotAskedForItsItems() {
        List<Scannable.Attr<?>> asked = new ArrayList<>();
        Scannable last = attribute -> {
            asked.add(attribute);
            return null;
        };

        assertThat(CallerLookup.find(last).identity()).isSameAs(last);
        assertThat(asked).containsExactly(Scannable.Attr.ACTUAL);
    }

    private Flux<Object> job(int items) {
        return Flux.range(0, items).flatMap(item -> call.map(Object::toString).retry(1));
    }

    private List<Caller> callers() {
        return subscribers.stream().map(CallerLookup::find).distinct().toList();
    }
}
