package org.springframework.pulsar.reactive.config.annotation;

import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import org.springframework.messaging.handler.annotation.MessageMapping;

/** Stands in for Spring Pulsar's annotation, which the starter knows only by name. */
@Retention(RetentionPolicy.RUNTIME)
@MessageMapping
public @interface ReactivePulsarListener {
}
