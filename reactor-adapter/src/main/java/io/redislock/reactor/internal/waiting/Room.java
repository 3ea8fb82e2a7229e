package io.redislock.reactor.internal.waiting;

import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.Sharing;

/** Whether a further holder would have fitted when a lock was granted. */
enum Room {
    LEFT, NONE, UNKNOWN;

    static Room after(AcquireReply grant, Sharing granted) {
        return switch (granted.kind()) {
            case EXCLUSIVE -> NONE;
            case READERS -> LEFT;
            // The reply to a fenced attempt is the token alone.
            case PERMITS -> grant.fencingToken() != AcquireReply.NO_FENCING_TOKEN ? UNKNOWN
                    : grant.detail() == AcquireReply.Detail.ROOM_LEFT ? LEFT : NONE;
        };
    }
}
