package io.redislock.spring.boot.internal.audit;

import io.redislock.spring.boot.internal.Findings;
import io.redislock.spring.boot.internal.Mistake;
import java.lang.reflect.Method;
import java.util.List;
import java.util.stream.Stream;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.core.annotation.MergedAnnotations.SearchStrategy;

/**
 * The finding for a {@code @Locked} method that is also a listener of a message broker. Containers mishandle its
 * reactive result: some never subscribe to it, and others deliver the next message without waiting for it, so that the
 * messages compete for the lock.
 *
 * @param annotations the class names of the listener annotations, as strings because the starter depends on no broker
 */
record MessageListenerCheck(Mistake mistake, List<String> annotations, String finding, String remedy) {

    private static final String MESSAGE_MAPPING = "org.springframework.messaging.handler.annotation.MessageMapping";
    private static final String REACTIVE_PULSAR_LISTENER =
            "org.springframework.pulsar.reactive.config.annotation.ReactivePulsarListener";
    private static final String BLOCK_AND_RETRY =
            "Use a void listener that calls withLock(..).block(), and retries a busy or unavailable lock";
    private static final List<MessageListenerCheck> KNOWN = List.of(
            new MessageListenerCheck(Mistake.KAFKA_LISTENER,
                    List.of("org.springframework.kafka.annotation.KafkaListener",
                            "org.springframework.kafka.annotation.KafkaHandler"),
                    "Spring Kafka starts all records of a poll at once for this listener, so in a backlog they fail "
                            + "as busy, and their offsets may be committed unapplied",
                    "Use a void listener that blocks on withLock, and an error handler that retries without limit"),
            new MessageListenerCheck(Mistake.MESSAGE_LISTENER,
                    List.of("org.springframework.amqp.rabbit.annotation.RabbitListener",
                            "org.springframework.amqp.rabbit.annotation.RabbitHandler",
                            "org.springframework.amqp.client.annotation.AmqpListener"),
                    "Spring AMQP starts all prefetched messages at once for this listener, so in a backlog they fail "
                            + "as busy, and may be dead-lettered or dropped",
                    BLOCK_AND_RETRY),
            new MessageListenerCheck(Mistake.MESSAGE_LISTENER,
                    List.of("org.springframework.jms.annotation.JmsListener"),
                    "Spring JMS does not subscribe to a listener's result, so the method never runs",
                    BLOCK_AND_RETRY),
            new MessageListenerCheck(Mistake.MESSAGE_LISTENER,
                    List.of("org.springframework.data.redis.annotation.RedisListener"),
                    "Spring Data Redis does not subscribe to a listener's result, so the method never runs",
                    BLOCK_AND_RETRY),
            new MessageListenerCheck(Mistake.MESSAGE_LISTENER,
                    List.of("io.awspring.cloud.sqs.annotation.SqsListener",
                            "io.awspring.cloud.sqs.annotation.SqsHandler"),
                    "Spring Cloud AWS does not subscribe to a listener's result, so the method never runs, and its "
                            + "messages are deleted",
                    "Use a void listener that calls withLock(..).block(), or return withLock(..).toFuture(). Either "
                            + "way, retry a busy or unavailable lock"));

    /** Reports one finding at most, even if the method has several listener annotations. */
    static void check(Method method, Findings findings) {
        MergedAnnotations methodAnnotations = MergedAnnotations.from(method, SearchStrategy.TYPE_HIERARCHY);
        List<MessageListenerCheck> known = KNOWN.stream()
                .filter(listener -> listener.annotations.stream().anyMatch(methodAnnotations::isPresent)).toList();
        (known.isEmpty() ? forUnknownListeners(methodAnnotations) : known.stream())
                .filter(listener -> !findings.isSuppressed(listener.mistake)).findFirst()
                .ifPresent(listener -> findings.report(listener.mistake, !known.isEmpty(), listener.finding,
                        listener.remedy + ": see the recipe in docs/consumers.md of reactive-redis-lock. If the work "
                                + "itself blocks, run it with BlockingLocks."));
    }

    /**
     * Spring's listener annotations carry {@code @MessageMapping}. That alone is not enough, because RSocket handlers
     * have it too, and their results are subscribed to, as are those of a reactive Pulsar listener.
     */
    private static Stream<MessageListenerCheck> forUnknownListeners(MergedAnnotations methodAnnotations) {
        return methodAnnotations.stream(MESSAGE_MAPPING)
                .map(mapping -> mapping.getMetaTypes().stream().map(Class::getName).toList())
                .filter(carriers -> !carriers.contains(REACTIVE_PULSAR_LISTENER))
                .flatMap(List::stream).filter(name -> name.endsWith("Listener"))
                .map(name -> new MessageListenerCheck(Mistake.MESSAGE_LISTENER, List.of(name),
                        "the container of @" + name + " might not subscribe to a listener's result, so the method may "
                                + "never run", BLOCK_AND_RETRY));
    }
}
