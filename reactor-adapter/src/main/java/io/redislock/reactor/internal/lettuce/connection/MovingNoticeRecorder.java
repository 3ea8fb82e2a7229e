package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.push.PushListener;
import io.lettuce.core.api.push.PushMessage;
import io.lettuce.core.codec.StringCodec;
import io.redislock.reactor.internal.lettuce.command.Redirection;
import io.redislock.reactor.internal.time.TimeSource;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Remembers the new address that a managed Redis service announces in a {@code MOVING} push notice during maintenance.
 *
 * <p>Lettuce reconnects existing connections to that address by itself. But the library replaces its Pub/Sub and WAIT
 * connections after a disconnect, instead of letting Lettuce reconnect them. Until the notice expires, the library
 * opens the replacements at the remembered address. The configured host name would still lead to the old node for some
 * seconds.
 */
final class MovingNoticeRecorder implements PushListener {

    private record MovingNotice(RedisEndpointConnector target, long endNanos) {
    }

    private final RedisClient client;
    private final Supplier<RedisURI> uriTemplate;
    private volatile @Nullable MovingNotice lastNotice;

    MovingNoticeRecorder(RedisClient client, Supplier<RedisURI> uriTemplate) {
        this.client = client;
        this.uriTemplate = uriTemplate;
    }

    /** A notice has its type, a sequence number, the seconds for which it is valid, and the new address if known. */
    @Override
    public void onPushMessage(PushMessage message) {
        List<Object> parts = "MOVING".equals(message.getType())
                ? message.getContent(StringCodec.UTF8::decodeValue) : List.of();
        if (parts.size() > 3 && parts.get(2) instanceof Long seconds && parts.get(3) instanceof String address
                && address.matches(".+:\\d{1,5}")) {
            RedisURI target = Redirection.uri(address, uriTemplate.get());
            target.setDatabase(uriTemplate.get().getDatabase());
            lastNotice = new MovingNotice(new RedisEndpointConnector(client, target),
                    TimeSource.SYSTEM.nanoTime() + TimeUnit.SECONDS.toNanos(seconds));
        }
    }

    @Nullable RedisEndpointConnector redirectTarget() {
        MovingNotice notice = lastNotice;
        return notice != null && notice.endNanos - TimeSource.SYSTEM.nanoTime() > 0 ? notice.target : null;
    }
}
