package io.redislock.reactor.internal.kept;

import io.redislock.reactor.internal.work.EnclosingWork;

/** An {@code EnclosingRequest} whose response can keep leases. Any thread may call these methods. */
public interface KeepingResponse {

    LeaseOwner locks();

    /** Says that the handler has returned a body with a single value, which is work until the response has that. */
    void onSingleBody(EnclosingWork handler);

    void abort(Throwable loss);

    boolean isWritingFile();
}
