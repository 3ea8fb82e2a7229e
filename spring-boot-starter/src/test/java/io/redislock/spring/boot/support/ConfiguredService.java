package io.redislock.spring.boot.support;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.redislock.testsupport.RedisServer;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.Stream;
import org.springframework.boot.Banner;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.context.annotation.Configurations;
import org.springframework.boot.context.annotation.ImportCandidates;
import org.springframework.context.annotation.DeferredImportSelector;
import org.springframework.context.annotation.Import;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.core.env.StandardEnvironment;
import org.springframework.core.env.SystemEnvironmentPropertySource;
import org.springframework.core.type.AnnotationMetadata;
import org.springframework.util.ClassUtils;

/** An application on the shared Redis, whose settings Spring Boot reads as a user has typed them. */
public final class ConfiguredService {

    public enum Format { PROPERTIES, YML, ENVIRONMENT }

    private ConfiguredService() {
    }

    /** An environment has one {@code NAME=value} in each line. */
    public static SpringApplicationBuilder with(Format format, String text, Path folder) {
        StandardEnvironment environment = new StandardEnvironment();
        SpringApplicationBuilder service = new SpringApplicationBuilder(Service.class).environment(environment)
                .web(WebApplicationType.NONE).bannerMode(Banner.Mode.OFF).registerShutdownHook(false)
                .properties("spring.data.redis.url=" + RedisServer.shared().uri(), "redislock.command-timeout=1m");
        if (format == Format.ENVIRONMENT) {
            Map<String, Object> variables = new HashMap<>();
            text.lines().map(line -> line.split("=", 2)).forEach(pair -> variables.put(pair[0], pair[1]));
            String name = StandardEnvironment.SYSTEM_ENVIRONMENT_PROPERTY_SOURCE_NAME;
            environment.getPropertySources().replace(name, new SystemEnvironmentPropertySource(name, variables));
            return service;
        }
        try {
            Path file = folder.resolve(format == Format.YML ? "application.yml" : "application.properties");
            return service.properties("spring.config.location=" + Files.writeString(file, text).toUri());
        } catch (IOException failed) {
            throw new UncheckedIOException(failed);
        }
    }

    public static String refusalOf(SpringApplicationBuilder service) {
        Throwable failure = catchThrowable(() -> service.run().close());
        assertThat(failure).as("the startup's failure").isNotNull();
        return NestedExceptionUtils.getMostSpecificCause(failure).getMessage();
    }

    @Import(OnlyRedis.class)
    static class Service {
    }

    /** The rest of the tests' class path would only slow each start down. */
    static class OnlyRedis implements DeferredImportSelector {

        @Override
        public String[] selectImports(AnnotationMetadata metadata) {
            Class<?>[] types = ImportCandidates.load(AutoConfiguration.class, null).getCandidates().stream()
                    .filter(name -> name.matches("io\\.redislock\\..*|.*\\.(Data)?RedisAutoConfiguration"))
                    .filter(name -> !name.contains("Health"))
                    .map(name -> ClassUtils.resolveClassName(name, null)).toArray(Class<?>[]::new);
            return Stream.of(Configurations.getClasses(AutoConfigurations.of(types))).map(Class::getName)
                    .toArray(String[]::new);
        }
    }
}
