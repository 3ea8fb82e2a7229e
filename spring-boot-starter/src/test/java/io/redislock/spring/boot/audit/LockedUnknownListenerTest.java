package io.redislock.spring.boot.audit;

import static java.lang.annotation.RetentionPolicy.RUNTIME;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.spring.boot.support.Refusal;
import io.redislock.test.InMemoryLocks;
import java.lang.annotation.Repeatable;
import java.lang.annotation.Retention;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.event.EventListener;
import org.springframework.jms.annotation.JmsListener;
import org.springframework.messaging.handler.annotation.MessageMapping;
import org.springframework.pulsar.reactive.config.annotation.ReactivePulsarListener;
import reactor.core.publisher.Mono;

/** Listener annotations that the starter does not know. The applications in {@code consumers} test the known ones. */
@ExtendWith(OutputCaptureExtension.class)
class LockedUnknownListenerTest {

    @Test
    void eachUnknownListenerDrawsOneWarning(CapturedOutput output) {
        assertThat(warningsAbout(Unknown.class, output))
                .allSatisfy(line -> assertThat(line).contains("may never run", "PigeonListener", "block()",
                        "docs/consumers.md", "\"message-listener\""))
                .map(line -> line.replaceFirst(".*?\\$Unknown\\.(\\w+): .*", "$1"))
                .containsExactlyInAnyOrder("plain", "repeated", "composed", "inherited", "besideAnother");
    }

    @Test
    void knownListenerIsRefusedWithOnlyItsOwnFinding(CapturedOutput output) {
        applicationWith(KnownAndUnknown.class).run(context ->
                assertThat(Refusal.linesOf(context)).singleElement().asString().contains("Spring JMS"));

        assertThat(FlushedLog.read(output)).doesNotContain("may never run");
    }

    @Test
    void otherAnnotationsAndASuppressedListenerAreQuiet(CapturedOutput output) {
        assertThat(warningsAbout(Sound.class, output)).isEmpty();
    }

    private static ApplicationContextRunner applicationWith(Class<?> bean) {
        return new ApplicationContextRunner().withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration.class))
                .withBean(InMemoryLocks.class, InMemoryLocks::new).withBean(bean);
    }

    private static List<String> warningsAbout(Class<?> bean, CapturedOutput output) {
        applicationWith(bean).run(context -> assertThat(context).hasNotFailed());
        return FlushedLog.read(output).lines().filter(line -> line.contains("@Locked on ")).toList();
    }

    @Retention(RUNTIME)
    @MessageMapping
    @Repeatable(PigeonListeners.class)
    @interface PigeonListener {
    }

    @Retention(RUNTIME)
    @interface PigeonListeners {
        PigeonListener[] value();
    }

    @Retention(RUNTIME)
    @MessageMapping
    @interface RavenListener {
    }

    @Retention(RUNTIME)
    @PigeonListener
    @interface OnPigeon {
    }

    @Retention(RUNTIME)
    @MessageMapping
    @interface Route {
    }

    @Retention(RUNTIME)
    @ReactivePulsarListener
    @interface PulsarOrderListener {
    }

    interface Loft {

        @PigeonListener
        Mono<Void> inherited();
    }

    static class Unknown implements Loft {

        @PigeonListener
        @Locked("'order'")
        Mono<Void> plain() {
            return Mono.empty();
        }

        @PigeonListener
        @PigeonListener
        @Locked("'order'")
        Mono<Void> repeated() {
            return Mono.empty();
        }

        @OnPigeon
        @Locked("'order'")
        Mono<Void> composed() {
            return Mono.empty();
        }

        @Override
        @Locked("'order'")
        public Mono<Void> inherited() {
            return Mono.empty();
        }

        @PigeonListener
        @RavenListener
        @Locked("'order'")
        Mono<Void> besideAnother() {
            return Mono.empty();
        }
    }

    static class KnownAndUnknown {

        @PigeonListener
        @JmsListener(destination = "orders")
        @Locked("'order'")
        Mono<Void> both() {
            return Mono.empty();
        }
    }

    static class Sound {

        @MessageMapping("orders")
        @Locked("'order'")
        Mono<Void> mapping() {
            return Mono.empty();
        }

        @Route
        @Locked("'order'")
        Mono<Void> composedMapping() {
            return Mono.empty();
        }

        @EventListener(String.class)
        @MessageMapping("events")
        @Locked("'order'")
        Mono<Void> eventListenerBesideAMapping() {
            return Mono.empty();
        }

        @ReactivePulsarListener
        @Locked("'order'")
        Mono<Void> reactivePulsar() {
            return Mono.empty();
        }

        @PulsarOrderListener
        @Locked("'order'")
        Mono<Void> composedReactivePulsar() {
            return Mono.empty();
        }

        @PigeonListener
        @Locked(value = "'order'", suppressWarnings = "message-listener")
        Mono<Void> suppressed() {
            return Mono.empty();
        }
    }
}
