package io.redislock.reactor.internal.lettuce.replicas;

import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.lettuce.connection.SocketSession;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Predicate;
import java.util.stream.Stream;
import reactor.core.publisher.Mono;

/**
 * A single-use key that proves that the connection for WAIT leads to the same server as the connection for locks. The
 * connection for locks sets the key, and the connection for WAIT must then succeed in deleting it. The key's name
 * normally starts with a lock's name, so that the ACL's key pattern for the locks covers it.
 *
 * @param needsAsking whether commands for the key must be preceded by ASKING, because its Cluster slot is still being
 *     migrated to the server
 */
record SameServerProofKey(String key, boolean needsAsking) {

    private static final String INFIX = ":redislock-ack-";
    /** The key is normally deleted right after it is set. This expiry removes it if that deletion fails. */
    private static final String EXPIRY_MILLIS = "10000";
    /**
     * The maximum number of random names to try when looking for a key in one of the server's slots. This is nearly
     * always enough even for a master that has only a thousandth of the slots.
     */
    private static final int MAX_KEY_CANDIDATES = 4096;

    /**
     * Chooses a random name for the temporary key that tests whether two connections lead to the same server. The name
     * normally hashes to the lock's Cluster slot. The exception is a lock name with braces that do not form a hash tag,
     * for which the slot may differ.
     */
    static SameServerProofKey inSlotOfLock(String lock, Predicate<String> isOnTheServer) {
        return new SameServerProofKey(randomKey(lock) + (lock.contains("{") ? "" : "{" + lock + "}"),
                !isOnTheServer.test(lock));
    }

    /**
     * Chooses a name for the temporary key that tests whether two connections lead to the same server. The method tries
     * random names until one hashes to a Cluster slot that the lock's server owns. If it finds none, it falls back to
     * {@link #inSlotOfLock}.
     *
     * <p>Use this method while the lock's own slot is being migrated away, because the server accepts no new keys in
     * that slot.
     */
    static SameServerProofKey inAnySlotOfServer(String lock, Predicate<String> isOnTheServer) {
        String untagged = lock.contains("{") ? lock.substring(0, lock.indexOf('{')) : lock;
        return Stream.generate(() -> randomKey(untagged)).limit(MAX_KEY_CANDIDATES).filter(isOnTheServer).findFirst()
                .map(key -> new SameServerProofKey(key, false))
                .orElseGet(() -> inSlotOfLock(lock, isOnTheServer));
    }

    private static String randomKey(String prefix) {
        return prefix + INFIX + Long.toHexString(ThreadLocalRandom.current().nextLong());
    }

    Mono<Void> writeInSession(SocketSession session) {
        return session.sendWithinSession(StoreRequest.mark(key, EXPIRY_MILLIS), needsAsking);
    }
}
