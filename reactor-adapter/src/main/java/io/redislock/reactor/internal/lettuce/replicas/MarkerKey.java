package io.redislock.reactor.internal.lettuce.replicas;

import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.lettuce.connection.SocketSession;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Predicate;
import java.util.stream.Stream;
import reactor.core.publisher.Mono;

/**
 * A marker, which is used only once. Its name normally starts with a lock's name, so that the ACL's key pattern for the
 * locks covers it.
 *
 * @param needsAsking whether its Cluster slot is still being migrated to the server
 */
record MarkerKey(String key, boolean needsAsking) {

    private static final String INFIX = ":redislock-ack-";
    /** The expiry removes a marker whose deletion has failed. */
    private static final String EXPIRY_MILLIS = "10000";
    /** This many random names nearly always suffice, even for a primary with only a thousandth of the slots. */
    private static final int MAX_KEY_CANDIDATES = 4096;

    /** The marker's slot may differ from the lock's if the lock's name has braces that do not form a hash tag. */
    static MarkerKey inSlotOfLock(String lock, Predicate<String> isOnTheServer) {
        return new MarkerKey(randomKey(lock) + (lock.contains("{") ? "" : "{" + lock + "}"),
                !isOnTheServer.test(lock));
    }

    /** This is for a lock whose slot is being migrated away, because the server accepts no new keys in that slot. */
    static MarkerKey inAnySlotOfServer(String lock, Predicate<String> isOnTheServer) {
        String untagged = lock.contains("{") ? lock.substring(0, lock.indexOf('{')) : lock;
        return Stream.generate(() -> randomKey(untagged)).limit(MAX_KEY_CANDIDATES).filter(isOnTheServer).findFirst()
                .map(key -> new MarkerKey(key, false))
                .orElseGet(() -> inSlotOfLock(lock, isOnTheServer));
    }

    private static String randomKey(String prefix) {
        return prefix + INFIX + Long.toHexString(ThreadLocalRandom.current().nextLong());
    }

    Mono<Void> writeInSession(SocketSession session) {
        return session.sendWithinSession(StoreRequest.mark(key, EXPIRY_MILLIS), needsAsking);
    }
}
