package io.redislock.reactor.internal.lettuce;

import io.redislock.internal.protocol.OwnedReply;
import io.redislock.reactor.internal.lettuce.command.ReplyType;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.StoreCall;
import io.redislock.reactor.internal.lettuce.pubsub.PubSub;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.Subscriptions;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import reactor.core.publisher.Mono;

/** What commands do in addition on a server without tracking: changes publish, and reads subscribe. */
record Notifications(Connections connections) {

    /**
     * Runs a script that may let a waiter go on, and publishes if it has.
     *
     * @param silently the same change without a message
     */
    Mono<Answer<OwnedReply>> change(String script, String key, String[] values, Duration timeout,
            Mono<Answer<OwnedReply>> silently) {
        return change(script, key, values, ReplyType.INTEGER,
                request -> new StoreCall<>(connections, request, OwnedReply::parse, timeout), silently);
    }

    /** @param call sends the script that publishes */
    <R, T> Mono<Answer<T>> change(String script, String key, String[] values, ReplyType<R> output,
            Function<StoreRequest<R>, Mono<Answer<T>>> call, Mono<Answer<T>> silently) {
        PubSub pubSub = connections.to(key).pubSub();
        StoreRequest<R> request = pubSub == null ? null : pubSub.publishing(script, key, values, output);
        if (pubSub == null || request == null) {
            return silently;
        }
        return call.apply(request)
                .doOnNext(accepted -> pubSub.scriptAccepted())
                .onErrorResume(StoreFailure.class, failure -> !pubSub.mayRejectScripts(failure.getCause())
                        ? Mono.error(failure)
                        : after(failure, silently).doOnNext(accepted -> pubSub.scriptRefused(failure)));
    }

    /** A second command for the same change. If the first may have run, the answer counts as resent. */
    private static <T> Mono<Answer<T>> after(StoreFailure first, Mono<Answer<T>> second) {
        return !first.outcomeUnknown() ? second : second.map(Answer::asResent).onErrorMap(StoreFailure.class,
                failure -> failure.outcomeUnknown() ? failure.ofPart(Answer::asResent) : first);
    }

    <T> Mono<Answer<T>> subscribingIfBusy(String key, Mono<Answer<T>> acquisition, Predicate<T> isBusy) {
        return acquisition.flatMap(answer -> !isBusy.test(answer.reply()) ? Mono.just(answer)
                : Mono.just(answer).doFinally(delivered -> of(key).ifPresent(its -> its.foundBusy(key))));
    }

    Optional<Subscriptions> of(String key) {
        return Optional.ofNullable(connections.to(key).pubSub()).map(PubSub::subscriptions);
    }
}
