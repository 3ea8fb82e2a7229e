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
 * Adds Pub/Sub to the lock commands on a server without client tracking. A command that may unblock a waiter also
 * publishes a message, and a waiter that finds a key busy subscribes to the key's channel.
 */
record PubSubNotifyingCommandRunner(Connections connections) {

    /**
     * Runs a script whose change may unblock a waiter, such as a release, and publishes a message if the script has
     * made that change.
     *
     * @param withoutPublishing makes the same change without a message. It is used while publishing is off, or if the
     *     server rejects the publishing script.
     */
    Mono<Answer<OwnedReply>> runPublishingScript(String script, String key, String[] values, Duration timeout,
            Mono<Answer<OwnedReply>> withoutPublishing) {
        return runPublishingScript(script, key, values, ReplyType.INTEGER,
                request -> new StoreCall<>(connections, request, OwnedReply::parse, timeout), withoutPublishing);
    }

    /**
     * Runs a Lua script that changes a key, and notifies the processes that wait for that key through Pub/Sub.
     *
     * <p>In these cases, {@code withoutPublishing} makes the change instead:
     * <ul>
     * <li>Redis's client tracking is in use. It already notifies the waiting processes, so no message is needed.
     * <li>Publishing is switched off, for example because the ACL has denied it.
     * <li>The server rejects the script with an error that may mean that scripts must not publish.
     * </ul>
     *
     * @param call sends the script's request and parses the reply
     * @param withoutPublishing makes the same change to the key, but publishes no message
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
                        failure -> !pubSub.isPossiblePublishingScriptRejection(failure.getCause())
                        ? Mono.error(failure)
                        : fallBackAndMarkIfResent(failure, withoutPublishing)
                                .doOnNext(accepted -> pubSub.stopPublishingAndDropConnection(failure)));
    }

    /**
     * Sends a fallback command that makes the same change as a command that has failed. If the failed command may have
     * run, the fallback's answer is marked as resent. That warns the caller that the change may have been made already:
     * for example, a release may find its key gone because the first command deleted it.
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
