package io.redislock.spring.boot.internal.transaction.kept;

import io.redislock.reactor.internal.kept.LeaseOwner;
import io.redislock.reactor.internal.time.TimeSource;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Date;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.aot.hint.ExecutableMode;
import org.springframework.aot.hint.RuntimeHints;
import org.springframework.aot.hint.RuntimeHintsRegistrar;
import org.springframework.transaction.support.ResourceHolderSupport;
import org.springframework.util.ReflectionUtils;
import reactor.core.publisher.Mono;

/**
 * Learns about a transaction from its resources. Spring's holders for JDBC, JPA and R2DBC know whether they are in one,
 * but do not make that public.
 */
public final class Resources implements RuntimeHintsRegistrar {

    private static final String IS_ACTIVE = "isTransactionActive";
    private static final Duration MOMENT = Duration.ofSeconds(1);

    static LeaseOwner newOwner(Collection<Object> resources) {
        long timeoutMillis = 0;
        for (Object resource : resources) {
            Date deadline = resource instanceof ResourceHolderSupport holder ? holder.getDeadline() : null;
            if (deadline != null) {
                timeoutMillis = Math.max(timeoutMillis, deadline.getTime() - System.currentTimeMillis());
            }
        }
        return LeaseOwner.ofTransaction(Duration.ofMillis(timeoutMillis));
    }

    /**
     * Returns a check that becomes true once the transaction manager has released the connection. It works for JDBC,
     * JPA and R2DBC, and stays false otherwise.
     */
    static BooleanSupplier newEndCheck(Collection<Object> resources) {
        List<Object> connections = new ArrayList<>(resources);
        connections.removeIf(resource -> !Boolean.TRUE.equals(isInTransaction(resource)));
        return () -> connections.stream().map(Resources::isInTransaction).anyMatch(Boolean.FALSE::equals);
    }

    static Mono<Long> moment() {
        return TimeSource.SYSTEM.delayThenLeaveTimerThread(MOMENT);
    }

    static IllegalStateException endedEarly() {
        return new IllegalStateException(
                "This transaction cannot commit, because its locks were released when it seemed to have ended");
    }

    /** Returns {@code null} if the resource has no accessible {@code isTransactionActive()}. */
    static @Nullable Boolean isInTransaction(Object resource) {
        Method isActive = ReflectionUtils.findMethod(resource.getClass(), IS_ACTIVE);
        return isActive != null && isActive.trySetAccessible()
                ? Boolean.TRUE.equals(ReflectionUtils.invokeMethod(isActive, resource)) : null;
    }

    @Override
    public void registerHints(RuntimeHints hints, @Nullable ClassLoader loader) {
        Stream.of("r2dbc.connection.ConnectionHolder", "jdbc.datasource.ConnectionHolder",
                        "orm.jpa.EntityManagerHolder")
                .forEach(type -> hints.reflection().registerTypeIfPresent(loader, "org.springframework." + type,
                        holder -> holder.withMethod(IS_ACTIVE, List.of(), ExecutableMode.INVOKE)));
    }
}
