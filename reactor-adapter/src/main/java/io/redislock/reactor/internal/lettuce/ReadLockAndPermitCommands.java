package io.redislock.reactor.internal.lettuce;

import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.LockScript;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.SharedKeyBatch;
import io.redislock.reactor.internal.lettuce.command.ReplyType;
import io.redislock.reactor.internal.lettuce.command.StoreCommand.Purpose;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.StoreCall;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.Fencing;
import io.redislock.reactor.internal.store.SharedKeyBatchStore;
import java.time.Duration;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

/** Sends the commands for shared keys. Each is one operation of the script {@link LockScript#SHARED}. */
record ReadLockAndPermitCommands(Connections connections, PubSubNotifyingCommandRunner notifications)
        implements SharedKeyBatchStore {

    /**
     * Tries to acquire a lease for each owner value.
     *
     * @param owners owner values of a fixed length, concatenated; only one if {@code fencing} is given
     */
    Mono<Answer<AcquireReply>> acquire(LockKey key, String owners, Duration expiry, @Nullable Fencing fencing,
            Duration timeout) {
        String[] values = {"acquire", key.sharing().redisValuePrefix(), Long.toString(expiry.toMillis()), owners,
            Integer.toString(key.sharing().maxHolders()),
            fencing == null ? "" : Long.toString(fencing.retention().toMillis())};
        List<String> companions = fencing == null ? List.of() : List.of(key.companion());
        Function<Long, AcquireReply> parser = fencing == null ? AcquireReply::parseShared : AcquireReply::parse;
        return new StoreCall<>(connections, StoreRequest.script(LockScript.SHARED, key.onTheWire(), companions, values),
                parser, timeout).as(Purpose.ACQUISITION);
    }

    <T> Mono<Answer<T>> runLeaseScript(String operation, Function<Long, T> parser, LockKey key, String owner,
            Duration expiry, Duration timeout) {
        String[] values = scriptArguments(operation, key, owner, expiry);
        return new StoreCall<>(connections, StoreRequest.script(LockScript.SHARED, key.onTheWire(), values), parser,
                timeout).as(operation.equals("take") ? Purpose.TAKE : Purpose.OTHER);
    }

    /** Runs an operation that may end a lease sooner than waiters expect, such as a release. */
    Mono<Answer<OwnedReply>> runLeaseScriptAndPublish(String operation, LockKey key, String owner, Duration expiry,
            Duration timeout) {
        return notifications.runPublishingScript(LockScript.SHARED.source(), key.onTheWire(),
                scriptArguments(operation, key, owner, expiry),
                timeout, runLeaseScript(operation, OwnedReply::parse, key, owner, expiry, timeout));
    }

    @Override
    public Mono<Answer<SharedKeyBatch.Reply>> runBatch(LockKey key, SharedKeyBatch batch, Duration timeout) {
        String[] values = {"batch", key.sharing().redisValuePrefix(), Long.toString(batch.expiry().toMillis()),
            batch.tokens().stream().map(OwnerToken::value).collect(Collectors.joining()),
            Integer.toString(key.sharing().maxHolders()), batch.encodeReleasesAndExtensions()};
        Function<StoreRequest<List<Long>>, Mono<Answer<SharedKeyBatch.Reply>>> call =
                request -> new StoreCall<>(connections, request, batch::parseReply, timeout)
                        .as(batch.tokens().isEmpty() ? Purpose.OTHER : Purpose.ACQUISITION);
        StoreRequest<List<Long>> withoutPublishing = StoreRequest.listScript(LockScript.SHARED, key.onTheWire(),
                values);
        return notifications.subscribeIfBusy(key.onTheWire(),
                notifications.runPublishingScript(LockScript.SHARED.source(),
                key.onTheWire(), values, ReplyType.INTEGERS, call, call.apply(withoutPublishing)),
                SharedKeyBatch.Reply::isBusy);
    }

    private static String[] scriptArguments(String operation, LockKey key, String owner, Duration expiry) {
        return new String[] {operation, key.sharing().redisValuePrefix(), Long.toString(expiry.toMillis()), owner};
    }
}
