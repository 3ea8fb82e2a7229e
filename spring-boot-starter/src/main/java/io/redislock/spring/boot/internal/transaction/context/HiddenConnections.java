package io.redislock.spring.boot.internal.transaction.context;

import java.util.HashMap;
import java.util.Map;

import io.r2dbc.spi.Connection;
import org.springframework.core.Ordered;
import org.springframework.r2dbc.connection.ConnectionHolder;
import org.springframework.transaction.reactive.TransactionContext;
import org.springframework.transaction.reactive.TransactionSynchronization;
import org.springframework.transaction.support.ResourceHolder;
import org.springframework.util.ClassUtils;
import reactor.core.publisher.Mono;

/**
 * Makes a body's further statements fail while its transaction is rolled back. The database would auto-commit them.
 * Each connection is replaced rather than removed, because Spring would open another. Spring's own rollback does not
 * look its connection up.
 *
 * <p>A {@link TransactionLoan} passes the replacements on to the consumer of a stream, so nothing may be hidden while
 * that consumer's finishing work runs.
 */
public final class HiddenConnections {

    private static final boolean R2DBC_PRESENT = ClassUtils.isPresent(
            "org.springframework.r2dbc.connection.ConnectionHolder", HiddenConnections.class.getClassLoader());

    private final Map<Object, Object> resources;
    private final Map<Object, Object> hidden = new HashMap<>();

    /** Hides them at once. */
    public HiddenConnections(TransactionContext transaction) {
        this.resources = transaction.getResources();
        hidden.putAll(TransactionState.of(transaction).resources());
        hidden.values().removeIf(resource -> !(resource instanceof ResourceHolder));
        hide();
    }

    /** Spring removes the replacements at the end of the transaction, so a body that goes on needs this again. */
    public void hide() {
        hidden.forEach((key, resource) -> resources.put(key,
                R2DBC_PRESENT ? RolledBackConnection.inPlaceOf(resource) : new TransactionWasRolledBack()));
    }

    static boolean existIn(TransactionContext transaction) {
        return TransactionState.of(transaction).resources().values().stream().anyMatch(Replacement.class::isInstance);
    }

    public Mono<Void> show() {
        return Mono.fromRunnable(() -> hidden.forEach(resources::replace));
    }

    /** Takes a step after the rollback, before other callbacks look for their resources. */
    public record AfterRollback(Mono<Void> step) implements TransactionSynchronization, Ordered {

        @Override
        public int getOrder() {
            return HIGHEST_PRECEDENCE;
        }

        @Override
        public Mono<Void> afterCompletion(int status) {
            return step;
        }
    }

    private interface Replacement {
    }

    /** Spring fails to cast this to a session, and names it in the error. */
    private static final class TransactionWasRolledBack implements Replacement {
    }

    /** A statement that found no holder at its end would close the connection, which the transaction still uses. */
    private static final class RolledBackConnection extends ConnectionHolder implements Replacement {

        private RolledBackConnection() {
            super(null, true);
        }

        static Object inPlaceOf(Object resource) {
            return resource instanceof ConnectionHolder ? new RolledBackConnection() : new TransactionWasRolledBack();
        }

        @Override
        protected boolean hasConnection() {
            return true;
        }

        @Override
        public Connection getConnection() {
            throw new IllegalStateException("The transaction was rolled back, because it was cancelled");
        }
    }
}
