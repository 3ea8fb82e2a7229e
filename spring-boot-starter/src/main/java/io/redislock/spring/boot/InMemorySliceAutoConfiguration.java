package io.redislock.spring.boot;

import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration;
import org.springframework.context.annotation.Conditional;
import org.springframework.context.annotation.Import;

/** Gives a {@code @WebFluxTest} or {@code @WebMvcTest} the locks of {@code redislock.in-memory}, and {@link Locked}. */
@AutoConfiguration(after = RedisLockAutoConfiguration.class)
@Conditional({BooleanPropertyCondition.LocksEnabled.class, BooleanPropertyCondition.InMemory.class})
@Import({InMemoryLocksConfiguration.class, LockedAutoConfiguration.class, AopAutoConfiguration.class})
class InMemorySliceAutoConfiguration {
}
