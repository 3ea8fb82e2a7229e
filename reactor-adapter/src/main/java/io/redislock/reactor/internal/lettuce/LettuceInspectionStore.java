package io.redislock.reactor.internal.lettuce;

import io.redislock.internal.protocol.HolderNote;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.StoredLock;
import io.redislock.reactor.internal.lettuce.command.StoreCommand.Purpose;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.StoreCall;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.InspectionStore;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.StoreFailure;
import java.time.Duration;
import java.util.Collections;
import java.util.Set;
import reactor.core.publisher.Mono;

/**
 * Reads locks for {@code inspect}, and reads and writes holder notes. It uses only commands that locks need anyway,
 * each on a single key.
 *
 * <p>Reading an absent key leaks memory in Redis, because tracking remembers each key that was read until its next
 * write. The scripts for owners and notes therefore write to a key that is absent.
 */
record LettuceInspectionStore(Connections connections) implements InspectionStore {

    /**
     * Returns a lock's remaining milliseconds, a space and its value, or nil if the key is absent. The script tolerates
     * a key that is not a string and truncates the value at 64 KB, because the key may be another library's lock. This
     * library's longest value, a list of leases, has 48 KB.
     */
    private static final String READ_LOCK_SCRIPT = """
            local life = redis.call('PTTL', KEYS[1])
            if life == -2 then return false end
            local value = redis.pcall('GET', KEYS[1])
            return string.format('%.0f ', life) .. (type(value) == 'string' and string.sub(value, 1, 65536) or '')""";

    /**
     * Marks a reply of {@link #READ_OWNERS_SCRIPT} from a server that rejects writes. An error such as READONLY would
     * make the library treat the server as unreachable, so {@code inspect} and the health check would fail too.
     */
    private static final String READ_ONLY_PREFIX = "read-only:";

    /**
     * Replies like {@link #READ_LOCK_SCRIPT}, but tests for an absent key with {@code SET NX} instead of reading it,
     * because the script may run for thousands of keys, most of them absent.
     */
    private static final String READ_OWNERS_SCRIPT = """
            local taken = redis.pcall('SET', KEYS[1], '', 'NX', 'PX', 1)
            if taken and taken.ok then redis.call('DEL', KEYS[1]) return false end
            local function read() %s end
            if taken and (taken.err:find('READONLY ') or taken.err:find('NOREPLICAS ')) then
              return '%s' .. (read() or '')
            end
            return read()""".formatted(READ_LOCK_SCRIPT, READ_ONLY_PREFIX);

    /** A note is often absent, because briefly held locks have none. */
    private static final String READ_NOTE_SCRIPT = """
            local note = redis.call('GET', KEYS[1])
            if not note then redis.pcall('SET', KEYS[1], '', 'PX', 1) end
            return note and note ~= '' and string.sub(note, 1, 1024)""";

    @Override
    public Mono<StoredLock> readLeases(LockKey key, Duration timeout) {
        return runReadScript(READ_LOCK_SCRIPT, key, timeout).map(LettuceInspectionStore::parseStoredLock);
    }

    /**
     * Implements {@link LockStore#owners}. A read-only server may be a lagging replica, so it cannot prove that a
     * holder is gone. If it has none of the {@code sought} owner values, nothing is emitted, which means "unknown".
     */
    Mono<Set<String>> readCurrentLockHolders(LockKey key, Set<String> sought, Duration timeout) {
        return runReadScript(READ_OWNERS_SCRIPT, key, timeout).mapNotNull(reply -> {
            boolean readOnly = reply.startsWith(READ_ONLY_PREFIX);
            Set<String> owners = parseStoredLock(readOnly ? reply.substring(READ_ONLY_PREFIX.length()) : reply).leases()
                    .keySet();
            return readOnly && Collections.disjoint(owners, sought) ? null : owners;
        });
    }

    private Mono<String> runReadScript(String script, LockKey key, Duration timeout) {
        return sendRequest(StoreRequest.eval(script, key.onTheWire()), false, timeout).map(reply -> reply.orElse(""));
    }

    private static StoredLock parseStoredLock(String reply) {
        if (reply.isEmpty()) {
            return StoredLock.FREE;
        }
        String[] lifeAndValue = reply.split(" ", 2);
        return StoredLock.parse(lifeAndValue[1], Long.parseLong(lifeAndValue[0]));
    }

    @Override
    public Mono<String> readHolderNote(LockKey key, String owner, Duration timeout) {
        return !HolderNote.mayExistFor(owner) ? Mono.empty()
                : sendRequest(StoreRequest.eval(READ_NOTE_SCRIPT, noteKey(key, owner)), true, timeout)
                        .flatMap(Mono::justOrEmpty);
    }

    @Override
    public Mono<Void> setHolderNote(LockKey key, String owner, String text, long lifeMillis, Duration timeout) {
        String note = noteKey(key, owner);
        return lifeMillis == 0 ? sendRequest(StoreRequest.expire(note, "0"), true, timeout).then()
                : sendRequest(StoreRequest.set(note, text, Long.toString(lifeMillis)), true, timeout).then();
    }

    /** The note is in the lock's Cluster slot, so that it can be read whenever the lock can. */
    private String noteKey(LockKey key, String owner) {
        return connections.inSlotOf(key.onTheWire(), HolderNote.noteKeyFor(key, owner));
    }

    private <R> Mono<R> sendRequest(StoreRequest<R> request, boolean aboutNote, Duration timeout) {
        StoreFailure unreachable = connections.to(request.key()).unreachable(timeout);
        StoreCall<R, R> call = new StoreCall<>(connections, request, reply -> reply, timeout);
        return unreachable != null ? Mono.error(unreachable)
                : call.as(aboutNote ? Purpose.HELPER : Purpose.OTHER).map(Answer::reply);
    }
}
