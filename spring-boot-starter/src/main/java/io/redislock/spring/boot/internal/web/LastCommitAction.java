package io.redislock.spring.boot.internal.web;

import java.util.AbstractList;
import org.springframework.http.ResponseCookie;
import org.springframework.http.server.reactive.ServerHttpResponse;

/**
 * Runs between a response's commit actions and its write. An ordinary action cannot, because others may be added after
 * it, as when the session is loaded. Spring copies the response's cookies at exactly that point, so this class poses as
 * an empty cookie list, and runs the action from {@code size()}.
 */
final class LastCommitAction extends AbstractList<ResponseCookie> {

    private final Runnable action;

    private LastCommitAction(Runnable action) {
        this.action = action;
    }

    /** Call this from a commit action. The task may run more than once. */
    static void add(ServerHttpResponse response, Runnable action) {
        response.getCookies().put(LastCommitAction.class.getName(), new LastCommitAction(action));
    }

    @Override
    public int size() {
        action.run();
        return 0;
    }

    @Override
    public ResponseCookie get(int index) {
        throw new IndexOutOfBoundsException(index);
    }
}
