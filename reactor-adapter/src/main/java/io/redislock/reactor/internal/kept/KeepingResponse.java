package io.redislock.reactor.internal.kept;

import io.redislock.reactor.internal.work.EnclosingWork;

/** An {@code EnclosingRequest} whose response can keep leases. Any thread may call these methods. */
public interface KeepingResponse {

    LeaseOwner locks();

    /**
     * Reports that the handler has returned a single-value body. That body counts as running work until the response
     * has its value.
     */
    void onSingleBody(EnclosingWork handler);

    void abort(Throwable loss);

    boolean isWritingFile();
}
