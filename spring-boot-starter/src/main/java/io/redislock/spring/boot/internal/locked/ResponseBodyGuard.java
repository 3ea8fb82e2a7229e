package io.redislock.spring.boot.internal.locked;

import io.redislock.reactor.internal.kept.KeepableLock;
import io.redislock.reactor.internal.kept.KeepingResponse;
import io.redislock.reactor.internal.work.EnclosingRequest;
import io.redislock.reactor.internal.work.UndecoratedGrantedLock;
import io.redislock.reactor.internal.work.WorkScope;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.internal.Findings;
import io.redislock.spring.boot.internal.Mistake;
import java.lang.reflect.Method;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.springframework.core.ReactiveAdapter;
import org.springframework.core.ReactiveAdapterRegistry;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.Environment;
import org.springframework.core.io.ByteArrayResource;
import org.springframework.core.io.ClassPathResource;
import org.springframework.core.io.FileSystemResource;
import org.springframework.core.io.Resource;
import org.springframework.core.io.support.ResourceRegion;
import org.springframework.http.HttpEntity;
import org.springframework.util.ClassUtils;
import org.springframework.web.reactive.function.server.EntityResponse;
import org.springframework.web.reactive.function.server.ServerResponse;
import org.springframework.web.reactive.result.view.Rendering;
import reactor.core.Fuseable;
import reactor.util.context.ContextView;

/**
 * Keeps the lock of a {@link Locked} method while WebFlux writes a body that it reads only after the method's result,
 * such as a publisher or a file.
 *
 * <p>A handler is refused at startup if its type shows such a body, and its application does not run on WebFlux. A body
 * that shows only in the result draws a warning, because the work is done by then. So does a call outside a request,
 * which is how a test calls a handler.
 *
 * @param handler whether the result is the response. A service's file, even in an entity, is only likely to become its
 *     body.
 * @param alwaysLate whether the return type has a publisher nested in it. If not, each result is examined.
 */
record ResponseBodyGuard(Findings findings, boolean alwaysLate, boolean handler) {

    private static final String HTTP_ENTITY = "org.springframework.http.HttpEntity";
    private static final String SERVER_RESPONSE = "org.springframework.web.reactive.function.server.ServerResponse";
    private static final String RENDERING = "org.springframework.web.reactive.result.view.Rendering";
    private static final String STREAMING_BODY =
            "org.springframework.web.servlet.mvc.method.annotation.StreamingResponseBody";
    private static final List<String> RESPONSES = List.of(HTTP_ENTITY, SERVER_RESPONSE, RENDERING);
    private static final List<String> RESOURCES = List.of(Resource.class.getName(), ResourceRegion.class.getName());
    private static final List<String> FILES = List.of(FileSystemResource.class.getName());
    private static final boolean HAS_WEB = ClassUtils.isPresent(HTTP_ENTITY, Locked.class.getClassLoader());
    private static final boolean HAS_WEBFLUX = ClassUtils.isPresent(SERVER_RESPONSE, Locked.class.getClassLoader());
    private static final String UNLOCKED = ", and only a handler in a WebFlux request can keep its lock for that";
    private static final String FILE = "it returns a file, which is read later";
    private static final String READ_FILE = "Return the file's content as a Mono<byte[]>.";
    private static final String COLLECT =
            "Collect it within the method, or move @Locked to a method of another bean that returns that publisher.";

    /** Returns {@code null} if the method's lock always ends with its result. */
    static @Nullable ResponseBodyGuard of(Method method, Findings findings, Environment environment) {
        if (findings.isSuppressed(Mistake.LATE_BODY)) {
            return null;
        }
        boolean mapped = MergedAnnotations.from(method, MergedAnnotations.SearchStrategy.TYPE_HIERARCHY)
                .isPresent("org.springframework.web.bind.annotation.RequestMapping");
        boolean responds = mapped || LockedReturnTypeChecks.emitsAnyOf(method, RESPONSES);
        boolean onWebFlux = HAS_WEBFLUX && !isOfServletApplication(environment);
        if (LockedReturnTypeChecks.hasNestedPublisher(method)) {
            if (!responds || !onWebFlux) {
                findings.report(Mistake.LATE_BODY, "the publisher nested in its result runs later" + UNLOCKED, COLLECT);
            }
            return new ResponseBodyGuard(findings, true, responds);
        }
        if (responds && !onWebFlux && LockedReturnTypeChecks.mentionsAnyOf(method, FILES)) {
            findings.report(Mistake.LATE_BODY, FILE + UNLOCKED, READ_FILE);
        }
        if (responds && LockedReturnTypeChecks.mentionsAnyOf(method, List.of(STREAMING_BODY))) {
            findings.report(Mistake.LATE_BODY, "its StreamingResponseBody runs after the release", "Remove @Locked, "
                    + "and call BlockingLocks.of(locks).runWithLock(key, lock -> write(output)) inside the body.");
        }
        boolean mayBeLate = LockedReturnTypeChecks.emitsAnyOf(method, RESPONSES)
                || LockedReturnTypeChecks.emitsAnyOf(method, RESOURCES)
                || (mapped && LockedReturnTypeChecks.emitsUnknownType(method));
        boolean handler = mapped || LockedReturnTypeChecks.emitsAnyOf(method, List.of(SERVER_RESPONSE, RENDERING));
        return HAS_WEB && mayBeLate ? new ResponseBodyGuard(findings, false, handler) : null;
    }

    private static boolean isOfServletApplication(Environment environment) {
        return environment instanceof ConfigurableEnvironment configurable
                && configurable.getPropertySources().contains("servletContextInitParams");
    }

    /** Call this before the work ends. Its context has no scope if the locks are a mock. */
    void onResult(Object result, ContextView work) {
        WorkScope scope = WorkScope.current(work);
        Object content = alwaysLate ? result : contentOf(result);
        if (scope == null || content == null) {
            return;
        }
        boolean publisher = alwaysLate
                || ReactiveAdapterRegistry.getSharedInstance().getAdapter(content.getClass()) != null;
        if (!publisher && !mayBeReadLater(content)) {
            return;
        }
        List<UndecoratedGrantedLock> grants = scope.ownGrants();
        if (EnclosingRequest.of(work) instanceof KeepingResponse response && !grants.isEmpty()) {
            grants.forEach(grant -> response.locks().adopt((KeepableLock) grant, scope, !handler && !publisher));
            if (hasSingleValue(contentOf(result))) {
                response.onSingleBody(scope);
            }
            return;
        }
        if (publisher) {
            findings.report(Mistake.LATE_BODY, false,
                    "the body of its response is a publisher, which runs later" + UNLOCKED, COLLECT);
        } else if (content instanceof Resource resource && resource.isFile()) {
            findings.report(Mistake.LATE_BODY, false, FILE + UNLOCKED, READ_FILE);
        }
    }

    private static boolean hasSingleValue(@Nullable Object body) {
        ReactiveAdapter adapter = body == null ? null
                : ReactiveAdapterRegistry.getSharedInstance().getAdapter(body.getClass());
        return adapter != null && !adapter.isMultiValue();
    }

    private static @Nullable Object contentOf(Object result) {
        Object body = HAS_WEBFLUX && result instanceof EntityResponse<?> functional ? functional.entity()
                : result instanceof HttpEntity<?> entity ? entity.getBody() : result;
        // A scalar publisher, such as Mono.just, has no work left to do, so only its value matters.
        Object content = body instanceof Fuseable.ScalarCallable<?> scalar ? valueOf(scalar) : body;
        return content instanceof ResourceRegion region ? region.getResource() : content;
    }

    private static @Nullable Object valueOf(Fuseable.ScalarCallable<?> scalar) {
        try {
            return scalar.call();
        } catch (Throwable errorOfTheBody) {
            // The publisher is a Mono.error, whose subscriber will get the error.
            return null;
        }
    }

    /** A {@code ServerResponse} without an entity does not reveal whether it has work left, as in a BodyInserter. */
    private static boolean mayBeReadLater(Object content) {
        return content instanceof Resource
                ? !(content instanceof ByteArrayResource || content instanceof ClassPathResource)
                : HAS_WEBFLUX && (content instanceof ServerResponse || content instanceof Rendering);
    }
}
