package io.redislock.spring.boot.internal.locked;

import io.redislock.spring.boot.Locked;
import org.jspecify.annotations.Nullable;
import org.springframework.core.ReactiveAdapterRegistry;
import org.springframework.core.io.ClassPathResource;
import org.springframework.core.io.Resource;
import org.springframework.core.io.support.ResourceRegion;
import org.springframework.http.HttpEntity;
import org.springframework.web.reactive.function.server.EntityResponse;
import reactor.core.Fuseable;

/**
 * Warns if a {@link Locked} method emits a file, or an HTTP response whose body is a file or a publisher. WebFlux reads
 * the body after the method's result has ended, and so without the lock.
 */
final class UnlockedResponseBodyWarning {

    private UnlockedResponseBodyWarning() {
    }

    /**
     * Each result is examined at run time, because the type {@code ServerResponse} does not reveal the type of its
     * body, and a {@code Resource} may be in memory. WebFlux must be on the class path.
     */
    static void warnIfBodyIsReadLater(@Nullable Object result, Findings findings) {
        Object body = result instanceof EntityResponse<?> functional ? functional.entity()
                : result instanceof HttpEntity<?> entity ? entity.getBody() : result;
        // A scalar publisher, such as Mono.just, has no work left to do, so only its value matters.
        Object content = body instanceof Fuseable.ScalarCallable<?> scalar ? valueOf(scalar) : body;
        if (isChangeableFile(content instanceof ResourceRegion region ? region.getResource() : content)) {
            findings.report(Mistake.LATE_BODY,
                    "it returns a file, which is read after the lock is released",
                    "Return the file's content, as a byte[] or a Flux of them, or let writers replace the file by "
                            + "renaming a new one.");
        } else if (content != null
                && ReactiveAdapterRegistry.getSharedInstance().getAdapter(content.getClass()) != null) {
            findings.report(Mistake.LATE_BODY,
                    "the body of its response is a publisher, which runs after the lock is released",
                    "Do the work first, as in work().flatMap(value -> ok().bodyValue(value)), or move @Locked to a "
                            + "method of another bean that returns that publisher.");
        }
    }

    private static @Nullable Object valueOf(Fuseable.ScalarCallable<?> scalar) {
        try {
            return scalar.call();
        } catch (Throwable errorOfTheBody) {
            // The publisher is a Mono.error, whose subscriber will get the error.
            return null;
        }
    }

    /** The class path does not change, and asking whether its resource is a file would block. */
    private static boolean isChangeableFile(@Nullable Object content) {
        return content instanceof Resource resource && !(resource instanceof ClassPathResource) && resource.isFile();
    }
}
