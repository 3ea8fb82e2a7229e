package io.redislock.spring.boot.internal.audit;

import io.redislock.spring.boot.internal.locked.MethodReflection;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.annotation.MergedAnnotation;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.scheduling.annotation.Scheduled;

/**
 * Finds the annotations, such as {@code @Scheduled} or {@code @KafkaListener}, that can make Spring call a method
 * without the bean's proxy. In a circular reference, the annotation's post-processor receives the unproxied bean, and
 * keeps it for later calls.
 *
 * <p>The post-processor of {@code @X} is recognized by its name, {@code XAnnotationBeanPostProcessor}.
 * {@code @EventListener} is not affected, because Spring looks the bean up for each event.
 */
record UnproxiedJobOrListener(Class<?> type, ConfigurableListableBeanFactory beans) {

    Stream<String> annotationsThatCall(Method locked) {
        return MethodReflection.allMethodsInHierarchy(type).stream()
                .filter(method -> MethodReflection.haveSameImplementation(method, locked, type))
                .flatMap(method -> MergedAnnotations.from(method).stream())
                .map(this::listenerOfHandler).filter(this::isProcessed)
                .map(annotation -> "@" + annotation.getType().getSimpleName());
    }

    /** A method with {@code @KafkaHandler} or {@code @RabbitHandler} is called because of its class's annotation. */
    private MergedAnnotation<?> listenerOfHandler(MergedAnnotation<?> annotation) {
        String name = annotation.getType().getName();
        return !name.endsWith("Handler") ? annotation
                : MergedAnnotations.from(type, MergedAnnotations.SearchStrategy.TYPE_HIERARCHY)
                        .get(name.replaceFirst("Handler$", "Listener"));
    }

    private boolean isProcessed(MergedAnnotation<?> annotation) {
        return annotation.isPresent() && (annotation.getType() == Scheduled.class
                ? !Scheduled.CRON_DISABLED.equals(beans.resolveEmbeddedValue(annotation.getString("cron")))
                : annotation.getType().getName().endsWith("Listener"))
                && hasPostProcessor(annotation.getType().getName() + "AnnotationBeanPostProcessor");
    }

    private boolean hasPostProcessor(String className) {
        return Stream.of(beans.getBeanNamesForType(BeanPostProcessor.class, true, false))
                .map(name -> beans.getType(name, false)).filter(Objects::nonNull)
                .anyMatch(processor -> MethodReflection.extendsAny(processor, List.of(className)));
    }
}
