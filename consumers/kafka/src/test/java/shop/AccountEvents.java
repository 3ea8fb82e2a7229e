package shop;

import io.redislock.reactor.ReactiveRedisLocks;
import java.time.Duration;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.slf4j.LoggerFactory;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.config.ContainerPostProcessor;
import org.springframework.kafka.listener.AbstractMessageListenerContainer;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.stereotype.Component;
import org.springframework.util.backoff.FixedBackOff;
import reactor.core.publisher.Mono;

// snippet: account-events
@Component
class AccountEvents {

    interface Accounts {
        Mono<Void> apply(String accountId, String event); // idempotent
    }

    private final ReactiveRedisLocks locks;
    private final Accounts accounts;

    AccountEvents(ReactiveRedisLocks locks, Accounts accounts) {
        this.locks = locks;
        this.accounts = accounts;
    }

    @KafkaListener(topics = "account-events", groupId = "shop", properties = "max.poll.records=5",
            containerPostProcessor = "retryUntilApplied")
    void onEvent(ConsumerRecord<String, String> record) {
        String id = record.key();
        var options = locks.defaults().name("account-events").finishOnCancel().autoRenew(Duration.ofMinutes(2));
        locks.withLock("account:" + id, options, lock -> accounts.apply(id, record.value()))
                .block(Duration.ofSeconds(40)); // for the wait and the work together
    }

    @Bean
    static ContainerPostProcessor<String, String, AbstractMessageListenerContainer<String, String>>
            retryUntilApplied() {
        var handler = new DefaultErrorHandler(new FixedBackOff(1000, FixedBackOff.UNLIMITED_ATTEMPTS));
        handler.setClassifications(Map.of(), true); // retries every type of exception
        handler.setRetryListeners((record, failure, attempt) -> LoggerFactory.getLogger(AccountEvents.class)
                .warn("Offset {} of partition {} failed", record.offset(), record.partition(), failure));
        return container -> {
            container.setCommonErrorHandler(handler);
            container.getContainerProperties().setStopImmediate(true); // on shutdown, starts no further record
        };
    }
}
// end
