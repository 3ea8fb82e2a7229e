package io.redislock.spring.boot.shapes;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/** Marks a shape whose body would run without its lock. */
@Target(ElementType.TYPE)
@Retention(RetentionPolicy.RUNTIME)
public @interface Unlocked {

    String SELF_CALL = ".run calls it on this";
    String LATE_BODY = "the body of its response is a publisher";
    String PUBLISHER_IN_THE_KEY = "a publisher or future is part of the key";

    /** Words of the warning or the refusal; none if it is suppressed. */
    String value();
}
