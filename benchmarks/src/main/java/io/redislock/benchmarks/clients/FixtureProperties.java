package io.redislock.benchmarks.clients;

import java.util.HashMap;
import java.util.Map;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.StandardEnvironment;

/** The system properties that choose a Redis to start. The starter would warn of them, because they have its prefix. */
public final class FixtureProperties {

    private FixtureProperties() {
    }

    public static void hideFrom(ConfigurableApplicationContext context) {
        Map<String, Object> visible = new HashMap<>(context.getEnvironment().getSystemProperties());
        visible.remove("redislock.server");
        visible.remove("redislock.redis");
        String source = StandardEnvironment.SYSTEM_PROPERTIES_PROPERTY_SOURCE_NAME;
        context.getEnvironment().getPropertySources().replace(source, new MapPropertySource(source, visible));
    }
}
