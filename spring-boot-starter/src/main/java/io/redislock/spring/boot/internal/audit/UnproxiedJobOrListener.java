package io.redislock.spring.boot.internal.audit;

import io.redislock.spring.boot.internal.locked.MethodReflection;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.annotation.MergedAnnotation;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.scheduling.annotation.Scheduled;

/**
 * An annotation, such as {@code @Scheduled} or {@code @KafkaListener}, that can make Spring call a method without the
 * bean's proxy. In a circular reference, the annotation's post-processor receives the unproxied bean, and keeps it for
 * later calls.
 *
 * <p>The post-processor of {@code @X} is recognized by its name, {@code XAnnotationBeanPostProcessor}.
 * {@code @EventListener} is not affected, because Spring looks the bean up for each event.
 *
 * @param certainToCall false if the library does not know the annotation, or the configuration may turn it off
 */
record UnproxiedJobOrListener(String annotation, boolean certainToCall) {

    /** The known annotations, with the prefixes under which {@code auto-startup=false} turns their calls off. */
    private static final Map<String, List<String>> PROPERTY_PREFIXES_BY_ANNOTATION = Map.of(
            Scheduled.class.getName(), List.of(),
            "org.springframework.kafka.annotation.KafkaListener", List.of("spring.kafka.listener"),
            "org.springframework.jms.annotation.JmsListener", List.of("spring.jms.listener"),
            "org.springframework.amqp.rabbit.annotation.RabbitListener",
            List.of("spring.rabbitmq.listener.simple", "spring.rabbitmq.listener.direct"));

    static Stream<UnproxiedJobOrListener> findAllFor(Method locked, Class<?> type,
            ConfigurableListableBeanFactory beans) {
        return MethodReflection.allMethodsInHierarchy(type).stream()
                .filter(method -> MethodReflection.haveSameImplementation(method, locked, type))
                .flatMap(method -> MergedAnnotations.from(method).stream())
                .flatMap(annotation -> fromAnnotation(annotation, type, beans).stream());
    }

    private static Optional<UnproxiedJobOrListener> fromAnnotation(MergedAnnotation<?> declaredAnnotation,
            Class<?> type, ConfigurableListableBeanFactory beans) {
        // A method with @KafkaHandler or @RabbitHandler is called because of the listener annotation on its class.
        String annotationName = declaredAnnotation.getType().getName().replaceFirst("Handler$", "Listener");
        MergedAnnotation<?> annotation = annotationName.equals(declaredAnnotation.getType().getName())
                ? declaredAnnotation
                : MergedAnnotations.from(type, MergedAnnotations.SearchStrategy.TYPE_HIERARCHY).get(annotationName);
        if (!annotation.isPresent()
                || !(annotationName.endsWith("Listener") || PROPERTY_PREFIXES_BY_ANNOTATION.containsKey(annotationName))
                || !hasPostProcessor(annotationName + "AnnotationBeanPostProcessor", beans)
                || resolveAttribute(annotation, "cron", beans).equals(Scheduled.CRON_DISABLED)) {
            return Optional.empty();
        }
        boolean starts = PROPERTY_PREFIXES_BY_ANNOTATION.containsKey(annotationName)
                && !resolveAttribute(annotation, "cron", beans).contains("#{")
                && Stream.concat(Stream.of(resolveAttribute(annotation, "autoStartup", beans)),
                        PROPERTY_PREFIXES_BY_ANNOTATION.get(annotationName).stream()
                                .map(prefix -> resolvePlaceholders("${" + prefix + ".auto-startup:}", beans)))
                .allMatch(setting -> setting.isEmpty() || setting.equalsIgnoreCase("true"));
        return Optional.of(new UnproxiedJobOrListener("@" + annotation.getType().getSimpleName(), starts));
    }

    private static boolean hasPostProcessor(String className, ConfigurableListableBeanFactory beans) {
        return Stream.of(beans.getBeanNamesForType(BeanPostProcessor.class, true, false))
                .map(name -> beans.getType(name, false)).filter(Objects::nonNull)
                .flatMap(type -> MethodReflection.typeHierarchy(type).stream())
                .anyMatch(type -> type.getName().equals(className));
    }

    private static String resolveAttribute(MergedAnnotation<?> annotation, String name,
            ConfigurableListableBeanFactory beans) {
        return annotation.getValue(name).map(value -> resolvePlaceholders(value.toString(), beans)).orElse("");
    }

    private static String resolvePlaceholders(String text, ConfigurableListableBeanFactory beans) {
        return Objects.requireNonNullElse(beans.resolveEmbeddedValue(text), "");
    }
}
