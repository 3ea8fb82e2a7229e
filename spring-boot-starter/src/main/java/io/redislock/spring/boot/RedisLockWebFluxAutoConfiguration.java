package io.redislock.spring.boot;

import io.redislock.spring.boot.internal.web.InnermostFilter;
import io.redislock.spring.boot.internal.web.RequestSubscriber;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Conditional;
import org.springframework.core.annotation.Order;
import org.springframework.http.codec.ServerCodecConfigurer;
import org.springframework.http.server.reactive.HttpHandlerDecoratorFactory;
import org.springframework.web.reactive.DispatcherHandler;
import org.springframework.web.server.WebExceptionHandler;
import org.springframework.web.server.WebFilter;

/**
 * Lets locked work finish when its client disconnects. Also answers the errors of locks that a WebFlux application does
 * not handle, unless it has replaced Spring Boot's handler of all errors.
 *
 * <p>WebFlux finds these beans by their types. They are no default candidates, so that neither an injection point nor
 * another starter's {@code @ConditionalOnMissingBean} takes them for the application's.
 */
@AutoConfiguration(beforeName = {
    "org.springframework.boot.webflux.autoconfigure.error.ErrorWebFluxAutoConfiguration", // since Boot 4
    "org.springframework.boot.autoconfigure.web.reactive.error.ErrorWebFluxAutoConfiguration" // before Boot 4
})
@ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.REACTIVE)
@ConditionalOnClass(DispatcherHandler.class)
public class RedisLockWebFluxAutoConfiguration {

    @Bean(defaultCandidate = false)
    HttpHandlerDecoratorFactory redisLockRequestWork() {
        return RequestSubscriber::decorate;
    }

    @Bean(defaultCandidate = false)
    WebFilter redisLockInnermostFilter() {
        return new InnermostFilter();
    }

    /** Has the order of Spring Boot's handler, and comes before it because it is defined before. */
    @Bean(defaultCandidate = false)
    @Order(-1)
    @Conditional(BooleanPropertyCondition.ProblemDetailsEnabled.class)
    @ConditionalOnMissingBean(type = {
        "org.springframework.boot.webflux.error.ErrorWebExceptionHandler", // since Boot 4
        "org.springframework.boot.web.reactive.error.ErrorWebExceptionHandler" // before Boot 4
    })
    WebExceptionHandler lockProblems(ServerCodecConfigurer codecs) {
        return new LockProblems(codecs.getWriters());
    }
}
