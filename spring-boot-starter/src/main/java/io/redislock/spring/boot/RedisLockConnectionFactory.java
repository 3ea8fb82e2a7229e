package io.redislock.spring.boot;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.springframework.beans.factory.annotation.Qualifier;

/**
 * Marks the {@code LettuceConnectionFactory} bean that the starter's locks use in place of the application's main
 * connection factory. Use it instead of {@code redislock.connection.url} for SSL bundles or Lettuce's own settings.
 *
 * <pre>
 * &#64;Bean(defaultCandidate = false) // without this, the cache moves here too
 * &#64;RedisLockConnectionFactory
 * LettuceConnectionFactory lockRedis() { ... }
 * </pre>
 *
 * <p>The {@code redislock.*} properties apply as usual, but {@code spring.data.redis.*} does not configure this
 * factory. Startup fails if several beans are marked, if the marked bean is not a {@code LettuceConnectionFactory},
 * or if that URL is set too.
 *
 * <p><b>Moving the locks is not safe in a rolling deploy:</b> instances on different servers do not exclude each other.
 */
@Target({ElementType.METHOD, ElementType.TYPE, ElementType.FIELD, ElementType.PARAMETER})
@Retention(RetentionPolicy.RUNTIME)
@Documented
@Qualifier
public @interface RedisLockConnectionFactory {
}
