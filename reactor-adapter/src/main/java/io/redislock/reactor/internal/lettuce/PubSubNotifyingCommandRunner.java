package io.redislock.reactor.internal.lettuce;

import io.redislock.internal.protocol.OwnedReply;
import io.redislock.reactor.internal.lettuce.command.ReplyType;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.StoreCall;
import io.redislock.reactor.internal.lettuce.pubsub.PubSubFallbackWaiterNotifier;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.KeyChangeSubscriptions;
import io.redislock.reactor.internal.store.StoreFailure;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import reactor.core.publisher.Mono;

/**
 * Adds Pub/Sub to the lock commands on a server without tracking. A command that may unblock a waiter also publishes a
 * message, and a waiter that finds a key busy subscribes to the key's channel.
 */
record PubSubNotifyingCommandRunner(Connections connections) {

    Mono<Answer<OwnedReply>> runPublishingScript(String script, String key, String[] values, Duration timeout,
            Mono<Answer<OwnedReply>> withoutPublishing) {
        return runPublishingScript(script, key, values, ReplyType.INTEGER,
                request -> new StoreCall<>(connections, request, OwnedReply::parse, timeout), withoutPublishing);
    }

    /**
     * Runs a script, and publishes a message if the script has made its change.
     *
     * @param withoutPublishing makes the same change without a message. It is used where tracking works, while
     *     publishing is off (for example, because the ACL has denied it), and after an error that may mean that scripts
     *     must not publish.
     */
    <R, T> Mono<Answer<T>> runPublishingScript(String script, String key, String[] values, ReplyType<R> output,
            Function<StoreRequest<R>, Mono<Answer<T>>> call, Mono<Answer<T>> withoutPublishing) {
        PubSubFallbackWaiterNotifier pubSub = connections.to(key).pubSub();
        StoreRequest<R> request = pubSub == null ? null : pubSub.createPublishingRequest(script, key, values, output);
        if (pubSub == null || request == null) {
            return withoutPublishing;
        }
        return call.apply(request)
                .doOnNext(accepted -> pubSub.onPublishingScriptAccepted())
                .onErrorResume(StoreFailure.class,
                        failure -> !pubSub.couldBePublishRejection(failure.getCause())
                        ? Mono.error(failure)
                        : fallBackAndMarkIfResent(failure, withoutPublishing)
                                .doOnNext(accepted -> pubSub.onPublishingRejected(failure)));
    }

    /**
     * If the first command's outcome is unknown, the fallback's answer is marked as resent, because the change may have
     * been made already: a release may find its key gone because the first command deleted it.
     */
    private static <T> Mono<Answer<T>> fallBackAndMarkIfResent(StoreFailure first, Mono<Answer<T>> second) {
        return !first.outcomeUnknown() ? second : second.map(Answer::asResent).onErrorMap(StoreFailure.class,
                failure -> failure.outcomeUnknown() ? failure.ofPart(Answer::asResent) : first);
    }

    <T> Mono<Answer<T>> subscribeIfBusy(String key, Mono<Answer<T>> acquisition, Predicate<T> isBusy) {
        return acquisition.flatMap(answer -> !isBusy.test(answer.reply()) ? Mono.just(answer)
                : Mono.just(answer).doFinally(delivered ->
                        subscriptionsFor(key).ifPresent(subscriptions -> subscriptions.subscribeIfAwaited(key))));
    }

    Optional<KeyChangeSubscriptions> subscriptionsFor(String key) {
        return Optional.ofNullable(connections.to(key).pubSub()).map(PubSubFallbackWaiterNotifier::subscriptions);
    }
}
