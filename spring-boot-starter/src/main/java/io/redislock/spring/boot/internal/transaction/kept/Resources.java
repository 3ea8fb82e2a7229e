package io.redislock.spring.boot.internal.transaction.kept;

import java.lang.reflect.Method;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.springframework.aot.hint.ExecutableMode;
import org.springframework.aot.hint.RuntimeHints;
import org.springframework.aot.hint.RuntimeHintsRegistrar;
import org.springframework.util.ReflectionUtils;

/** Asks Spring's holders for JDBC, JPA and R2DBC whether they are in a transaction, which they do not make public. */
public final class Resources implements RuntimeHintsRegistrar {

    private static final String IS_ACTIVE = "isTransactionActive";

    /** Returns {@code null} for any other resource. */
    static @Nullable Boolean isInTransaction(Object resource) {
        Method isActive = ReflectionUtils.findMethod(resource.getClass(), IS_ACTIVE);
        return isActive != null && isActive.trySetAccessible()
                ? Boolean.TRUE.equals(ReflectionUtils.invokeMethod(isActive, resource)) : null;
    }

    @Override
    public void registerHints(RuntimeHints hints, @Nullable ClassLoader loader) {
        hints.reflection().registerTypeIfPresent(loader, "org.springframework.r2dbc.connection.ConnectionHolder",
                holder -> holder.withMethod(IS_ACTIVE, List.of(), ExecutableMode.INVOKE));
    }
}
