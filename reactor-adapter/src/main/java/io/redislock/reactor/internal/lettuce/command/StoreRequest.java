package io.redislock.reactor.internal.lettuce.command;

import io.lettuce.core.protocol.CommandType;
import io.lettuce.core.protocol.ProtocolKeyword;
import io.redislock.internal.protocol.LockScript;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * What to send. Makes a new command each time, because a command can be used only once.
 *
 * @param <R> what the client decodes
 */
public abstract class StoreRequest<R> {

    private static final List<String> NONE = List.of();
    /** Of what is sent to one server in particular. */
    private static final String NO_KEY = "";

    private final String key;

    StoreRequest(String key) {
        this.key = key;
    }

    /** The key that decides which server it is for. */
    public final String key() {
        return key;
    }

    public static StoreRequest<Long> script(LockScript script, String key, String... values) {
        return Script.of(script, key, NONE, values);
    }

    /** A script that answers a list. */
    public static StoreRequest<List<Long>> listScript(LockScript script, String key, String[] values) {
        return new Script<>(script.source(), script.sha1(), key, NONE, values, ReplyType.INTEGERS);
    }

    /** A script that also uses companions of the key. */
    public static StoreRequest<Long> script(LockScript script, String key, List<String> companions, String[] values) {
        Script<Long> request = Script.of(script, key, companions, values);
        return script == LockScript.PROLONG_FENCED ? new FencedRenewal(request) : request;
    }

    /** Takes the key for the token as the acquire script does, for a fraction of the server's time. */
    public static StoreRequest<Long> acquire(String key, String token, String expiryMillis) {
        return new Acquisition(key, token, expiryMillis);
    }

    public static StoreRequest<Optional<String>> get(String key) {
        return new Plain<>(CommandType.GET, key, ReplyType.VALUE, RespArguments.of(key));
    }

    /** SET .. GET, which Redis knows since 6.2. */
    public static StoreRequest<Optional<String>> swap(String key, String value, String expiryMillis) {
        return new Plain<>(CommandType.SET, key, ReplyType.VALUE,
                RespArguments.of(key, value, "GET", "PX", expiryMillis));
    }

    public static StoreRequest<Long> expire(String key, String expiryMillis) {
        return new Plain<>(CommandType.PEXPIRE, key, ReplyType.INTEGER, RespArguments.of(key, expiryMillis));
    }

    /** Sets an empty key, even when memory is full: Redis lets a script finish that has begun to write. */
    public static StoreRequest<String> mark(String key, String expiryMillis) {
        String script = "redis.call('DEL', KEYS[1]) return redis.call('SET', KEYS[1], '', 'PX', ARGV[1])";
        return new Plain<>(CommandType.EVAL, key, ReplyType.STATUS,
                RespArguments.ofScript(script, key, NONE, new String[] {expiryMillis}));
    }

    public static StoreRequest<String> set(String key, String value, String expiryMillis) {
        return new Plain<>(CommandType.SET, key, ReplyType.STATUS, RespArguments.of(key, value, "PX", expiryMillis));
    }

    /** A rarely used script that answers a string or nil. */
    public static StoreRequest<Optional<String>> eval(String script, String key, String... values) {
        return new Plain<>(CommandType.EVAL, key, ReplyType.VALUE, RespArguments.ofScript(script, key, NONE, values));
    }

    /** Asks for an answer only. */
    public static StoreRequest<String> ping() {
        return new Plain<>(CommandType.PING, NO_KEY, ReplyType.STATUS, RespArguments.of());
    }

    /** Makes a script use EVAL from the start. To be called before the first command is made. */
    public StoreRequest<R> withSource() {
        return this;
    }

    /** A plain command, or EVALSHA. */
    public abstract StoreCommand<R> command(StoreCommand.Listener<R> listener);

    /** The script that a plain acquisition stands for; {@code null} for any other request. */
    public @Nullable StoreCommand<R> asScript(StoreCommand.Listener<R> listener) {
        return null;
    }

    /** The same in words that the server may accept after this error; else {@code null}. */
    public @Nullable StoreCommand<R> reworded(StoreCommand<R> refused, String error,
            StoreCommand.Listener<R> listener) {
        return null;
    }

    static final class Plain<R> extends StoreRequest<R> {

        private final ProtocolKeyword type;
        private final ReplyType<R> output;
        private final RespArguments args;

        Plain(ProtocolKeyword type, String key, ReplyType<R> output, RespArguments args) {
            super(key);
            this.type = type;
            this.output = output;
            this.args = args;
        }

        @Override
        public StoreCommand<R> command(StoreCommand.Listener<R> listener) {
            return new StoreCommand<>(type, output.createOutput(), args, listener);
        }
    }

    static class Script<R> extends StoreRequest<R> {

        private final String source;
        private final String sha1;
        private final List<String> companions;
        private final String[] values;
        private final ReplyType<R> output;
        private boolean withSource;

        Script(String source, String sha1, String key, List<String> companions, String[] values,
                ReplyType<R> output) {
            super(key);
            this.source = source;
            this.sha1 = sha1;
            this.companions = companions;
            this.values = values;
            this.output = output;
        }

        static Script<Long> of(LockScript script, String key, List<String> companions, String[] values) {
            return new Script<>(script.source(), script.sha1(), key, companions, values, ReplyType.INTEGER);
        }

        @Override
        public StoreRequest<R> withSource() {
            withSource = true;
            return this;
        }

        @Override
        public StoreCommand<R> command(StoreCommand.Listener<R> listener) {
            return withSource ? command(CommandType.EVAL, source, listener)
                    : command(CommandType.EVALSHA, sha1, listener);
        }

        @Override
        public @Nullable StoreCommand<R> reworded(StoreCommand<R> refused, String error,
                StoreCommand.Listener<R> listener) {
            return RedisErrorKind.of(error) == RedisErrorKind.NO_SCRIPT
                    ? command(CommandType.EVAL, source, listener) : null;
        }

        private StoreCommand<R> command(CommandType type, String text, StoreCommand.Listener<R> listener) {
            return new StoreCommand<>(type, output.createOutput(),
                    RespArguments.ofScript(text, key(), companions, values), listener).running(source);
        }
    }

    /**
     * Renews the lock alone while a slot migration separates it from its token key. The next renewal catches up on the
     * retention of the token.
     */
    private static final class FencedRenewal extends StoreRequest<Long> {

        private volatile Script<Long> script;

        FencedRenewal(Script<Long> withTokenKey) {
            super(withTokenKey.key());
            this.script = withTokenKey;
        }

        @Override
        public StoreCommand<Long> command(StoreCommand.Listener<Long> listener) {
            return script.command(listener);
        }

        @Override
        public @Nullable StoreCommand<Long> reworded(StoreCommand<Long> refused, String error,
                StoreCommand.Listener<Long> listener) {
            if (RedisErrorKind.of(error) == RedisErrorKind.TRY_AGAIN) {
                // Left to be routed anew: the importing node would call a lock absent that has not migrated yet.
                script = Script.of(LockScript.PROLONG, key(), NONE, Arrays.copyOf(script.values, 2));
                return null;
            }
            return script.reworded(refused, error, listener);
        }
    }

    /** SET .. NX GET, which Redis knows since 7.0, and PTTL; or the script. */
    private static final class Acquisition extends StoreRequest<Long> {

        private final String token;
        private final String expiryMillis;

        Acquisition(String key, String token, String expiryMillis) {
            super(key);
            this.token = token;
            this.expiryMillis = expiryMillis;
        }

        @Override
        public StoreCommand<Long> command(StoreCommand.Listener<Long> listener) {
            AcquireOutput output = new AcquireOutput(token);
            RespArguments set = RespArguments.of(key(), token, "NX", "GET", "PX", expiryMillis);
            return new StoreCommand<>(CommandType.SET, output, set, listener)
                    .followedBy(CommandType.PTTL, output.remaining(), RespArguments.of(key()));
        }

        @Override
        public StoreCommand<Long> asScript(StoreCommand.Listener<Long> listener) {
            return script().command(listener);
        }

        private Script<Long> script() {
            return Script.of(LockScript.ACQUIRE, key(), NONE, new String[] {token, expiryMillis});
        }

        @Override
        public @Nullable StoreCommand<Long> reworded(StoreCommand<Long> refused, String error,
                StoreCommand.Listener<Long> listener) {
            Script<Long> script = script();
            if (error.equals(AcquireOutput.UNCLEAR)) {
                return script.command(listener);
            }
            RedisErrorKind kind = RedisErrorKind.of(error);
            if (refused.getType() != CommandType.SET) {
                return script.reworded(refused, error, listener);
            }
            // A full server refuses SET even if the key exists. The script then says that it does. And an error that
            // we do not know may be this server's way to say that it lacks the options.
            return kind == RedisErrorKind.UNSUPPORTED || kind == RedisErrorKind.CANNOT_STORE
                    || kind == RedisErrorKind.OTHER
                    ? script.command(listener) : null;
        }
    }
}
