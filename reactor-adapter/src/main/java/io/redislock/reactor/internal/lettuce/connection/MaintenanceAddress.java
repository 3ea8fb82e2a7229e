package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.push.PushListener;
import io.lettuce.core.api.push.PushMessage;
import io.lettuce.core.codec.StringCodec;
import io.redislock.reactor.internal.lettuce.command.Redirection;
import io.redislock.reactor.internal.time.Time;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Remembers where a managed service has sent its clients for maintenance. Lettuce moves a connection that is told
 * {@code MOVING}, but the name leads to the old node for some seconds more, which sends each new connection away again.
 * The connections that do not survive a move are therefore opened at the new address, for as long as the notice lasts.
 */
final class MaintenanceAddress implements PushListener {

    private record Notice(Endpoint target, long endNanos) {
    }

    private final RedisClient client;
    private final Supplier<RedisURI> settings;
    private volatile @Nullable Notice last;

    MaintenanceAddress(RedisClient client, Supplier<RedisURI> settings) {
        this.client = client;
        this.settings = settings;
    }

    /** The message has a sequence number, the seconds for which it holds, and the address unless that is unknown. */
    @Override
    public void onPushMessage(PushMessage message) {
        List<Object> parts = "MOVING".equals(message.getType())
                ? message.getContent(StringCodec.UTF8::decodeValue) : List.of();
        if (parts.size() > 3 && parts.get(2) instanceof Long seconds && parts.get(3) instanceof String address
                && address.matches(".+:\\d{1,5}")) {
            RedisURI target = Redirection.uri(address, settings.get());
            target.setDatabase(settings.get().getDatabase());
            last = new Notice(new Endpoint(client, target), Time.SYSTEM.nanoTime() + TimeUnit.SECONDS.toNanos(seconds));
        }
    }

    /** {@code null} unless a notice is in force. */
    @Nullable Endpoint target() {
        Notice notice = last;
        return notice != null && notice.endNanos - Time.SYSTEM.nanoTime() > 0 ? notice.target : null;
    }
}
