package io.redislock.spring.boot;

import io.redislock.LockLostException;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockUnavailableException;
import io.redislock.internal.lease.WorkErrorMarker;
import io.redislock.spring.boot.internal.web.LockedRequest;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import org.springframework.core.ResolvableType;
import org.springframework.http.HttpHeaders;
import org.springframework.http.HttpStatus;
import org.springframework.http.MediaType;
import org.springframework.http.ProblemDetail;
import org.springframework.http.codec.HttpMessageWriter;
import org.springframework.http.server.reactive.ServerHttpResponse;
import org.springframework.web.reactive.function.server.ServerResponse;
import org.springframework.web.reactive.result.view.ViewResolver;
import org.springframework.web.server.ServerWebExchange;
import org.springframework.web.server.WebExceptionHandler;
import reactor.core.Exceptions;
import reactor.core.publisher.Mono;

/**
 * Answers requests that failed because of a lock, as {@code application/problem+json}.
 *
 * <p>Once work has begun, what it sent may have arrived. A lost or unavailable lock is then a 500, and none of the
 * statuses that gateways and clients repeat by themselves.
 *
 * <p>Not a controller advice, which sees no errors of filters, and none of the body of a functional endpoint. This also
 * comes after every advice of the application, whatever its order.
 */
final class LockProblems implements WebExceptionHandler {

    private static final Duration UNTIL_REDIS_IS_BACK = Duration.ofSeconds(2);

    private final ServerResponse.Context codecs;

    LockProblems(List<HttpMessageWriter<?>> writers) {
        this.codecs = new Codecs(writers, List.of());
    }

    @Override
    public Mono<Void> handle(ServerWebExchange exchange, Throwable error) {
        return Mono.deferContextual(context -> handle(exchange, error, LockedRequest.hasBegun(context)));
    }

    private Mono<Void> handle(ServerWebExchange exchange, Throwable error, boolean hadLock) {
        if (exchange.getResponse().isCommitted()) {
            return Mono.error(error);
        }
        Throwable failure = Exceptions.isRetryExhausted(error) ? error.getCause() : error;
        boolean begun = hadLock || WorkErrorMarker.isFromWork(failure);
        if (failure instanceof LockNotAcquiredException busy) {
            retryAfter(exchange, busy.holderRemaining().orElse(Duration.ZERO)); // an estimate
            return answer(exchange, problem(begun, HttpStatus.CONFLICT, "busy",
                    busy.heldHereFor().isEmpty() ? "The lock is held by another request or process."
                            : "The lock is held by a request in this process."));
        }
        if (failure instanceof LockUnavailableException && begun) {
            return answer(exchange, problem(true, HttpStatus.INTERNAL_SERVER_ERROR, "unavailable",
                    "Locks became unavailable after the work began. Find out what was done before you try again."));
        }
        if (failure instanceof LockUnavailableException) {
            retryAfter(exchange, UNTIL_REDIS_IS_BACK);
            return answer(exchange, problem(false, HttpStatus.SERVICE_UNAVAILABLE, "unavailable",
                    "Locks are unavailable."));
        }
        if (failure instanceof LockLostException lost) {
            ProblemDetail problem = problem(false, HttpStatus.INTERNAL_SERVER_ERROR, "lost",
                    "The lock was " + (lost.isRevoked() ? "revoked" : "lost")
                            + " while the work ran. Find out what was done before you try again.");
            problem.setProperty("reason", lost.reason());
            return answer(exchange, problem);
        }
        return Mono.error(error);
    }

    private static void retryAfter(ServerWebExchange exchange, Duration wait) {
        exchange.getResponse().getHeaders().set(HttpHeaders.RETRY_AFTER, Long.toString(RetryAfter.seconds(wait)));
    }

    private static ProblemDetail problem(boolean sayWorkBegun, HttpStatus status, String type, String detail) {
        ProblemDetail problem = ProblemDetail.forStatusAndDetail(status, detail);
        problem.setType(URI.create("urn:redislock:" + type));
        if (sayWorkBegun) {
            problem.setProperty("workBegun", true);
        }
        return problem;
    }

    private Mono<Void> answer(ServerWebExchange exchange, ProblemDetail problem) {
        if (codecs.messageWriters().stream().noneMatch(writer ->
                writer.canWrite(ResolvableType.forInstance(problem), MediaType.APPLICATION_PROBLEM_JSON))) {
            // An encoder such as kotlinx.serialization's writes only the classes that were compiled for it.
            ServerHttpResponse response = exchange.getResponse();
            response.setRawStatusCode(problem.getStatus());
            response.getHeaders().setContentType(null);
            response.getHeaders().setContentLength(0);
            return response.setComplete();
        }
        return ServerResponse.status(problem.getStatus())
                .contentType(MediaType.APPLICATION_PROBLEM_JSON)
                .bodyValue(problem)
                .flatMap(response -> response.writeTo(exchange, codecs));
    }

    private record Codecs(List<HttpMessageWriter<?>> messageWriters, List<ViewResolver> viewResolvers)
            implements ServerResponse.Context {
    }
}
