package io.redislock.spring.boot.setup;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.Locked;
import io.redislock.testsupport.RedisServer;
import java.io.IOException;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurationExcludeFilter;
import org.springframework.context.annotation.ComponentScan;
import org.springframework.context.annotation.FilterType;
import org.springframework.core.type.classreading.MetadataReader;
import org.springframework.core.type.classreading.MetadataReaderFactory;
import org.springframework.core.type.filter.TypeFilter;

/** The application's component scan includes the starter's package. */
class ComponentScanTest {

    @Test
    void locksAreCreated() {
        Contexts.on(RedisServer.shared()).withUserConfiguration(Scanning.class)
                .run(context -> assertThat(context).hasSingleBean(ReactiveRedisLocks.class));
    }

    /** The first filter is that of {@code @SpringBootApplication}. */
    @ComponentScan(basePackageClasses = Locked.class, excludeFilters = @ComponentScan.Filter(type = FilterType.CUSTOM,
            classes = {AutoConfigurationExcludeFilter.class, TestClasses.class}))
    static class Scanning {
    }

    static class TestClasses implements TypeFilter {

        @Override
        public boolean match(MetadataReader type, MetadataReaderFactory readers) throws IOException {
            return type.getResource().getURL().getPath().contains("/test-classes/");
        }
    }
}
