package io.redislock.spring.boot.shapes;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/** Marks a shape that may be refused even where {@code @Transactional} works. */
@Target(ElementType.TYPE)
@Retention(RetentionPolicy.RUNTIME)
public @interface Refused {

    /** The words with which {@code locked.md} lists the refusal. */
    String value();
}
