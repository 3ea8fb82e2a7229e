package io.redislock.reactor.internal.lettuce.command;

import io.redislock.internal.protocol.KeyChange;
import io.redislock.reactor.internal.store.Unavailable;
import java.util.regex.Pattern;

/** What to do about an error that Redis answers, where the error alone does not say it. */
public final class ErrorHint {

    private static final Pattern BARRED_FROM_SCRIPTS = Pattern.compile(RedisErrorKind.BARRED_FROM_SCRIPTS);

    private ErrorHint() {
    }

    /** The error and its hint, if it has one. The result has no final full stop, so another sentence can follow. */
    public static String appendTo(String error) {
        return (error.endsWith(".") ? error.substring(0, error.length() - 1) : error) + forReply(error);
    }

    /** A sentence to append to the error, or nothing. */
    private static String forReply(String error) {
        RedisErrorKind kind = RedisErrorKind.of(error);
        if (kind == RedisErrorKind.WRONG_TYPE) {
            return ". The key, or the one that keeps its fencing token, holds something other than a lock: choose "
                    + "another key, or a key prefix. " + KeyChange.WARNING;
        }
        if (error.contains("last fencing token")) {
            return ". It is kept in the key \"redislock:minted..\" or \"redislock:accepted..\" that contains this one, "
                    + "and another application has written it";
        }
        if (error.contains("'asking'")) {
            return ". Grant +asking, or locks are unavailable while their slot migrates: see ACL SETUSER";
        }
        if (BARRED_FROM_SCRIPTS.matcher(error).find()) {
            return ". This server does not let scripts call a command. Usually that is TIME, which only fencing tokens "
                    + "need, so do without fenced()";
        }
        if (kind == RedisErrorKind.DENIED) {
            return (error.startsWith("NOPERM") ? "" : " (NOPERM)")
                    + ". Locks need EVALSHA, EVAL, GET, SET, PTTL, PEXPIRE and DEL on their keys; with fencing tokens "
                    + "also TIME and EXISTS, and the keys redislock:minted* and redislock:accepted*; FencedWrites also the "
                    + "keys that it writes: see ACL SETUSER";
        }
        if (kind == RedisErrorKind.MOVED || kind == RedisErrorKind.ASK) {
            return ". This server belongs to a Redis Cluster: make the locks with a RedisClusterClient. In Spring "
                    + "Boot, set redislock.connection.cluster=true beside the URL, or spring.data.redis.cluster.nodes";
        }
        if (error.startsWith("ERR unknown command")) {
            return Unavailable.NEEDS_SCRIPTS;
        }
        if (kind == RedisErrorKind.READ_ONLY) {
            return ". The connection leads to a replica: connect to the master, or through Sentinel";
        }
        return "";
    }
}
