package io.redislock.reactor.internal.kept;

/** What a {@link LeaseOwner} needs from its response. Any thread may call these methods. */
public interface KeepingResponse {

    void abort(Throwable loss);

    boolean isWritingFile();
}
