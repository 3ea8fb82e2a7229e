package shop;

import org.springframework.amqp.rabbit.config.ContainerCustomizer;
import org.springframework.amqp.rabbit.listener.SimpleMessageListenerContainer;
import org.springframework.context.annotation.Bean;

/** The setting of the recipe that has no property. */
class ContainerSettings {

    // snippet: rabbit-no-interrupt
    @Bean
    static ContainerCustomizer<SimpleMessageListenerContainer> letWorkFinish() {
        return container -> container.setForceCloseChannel(false);
    }
    // end
}
