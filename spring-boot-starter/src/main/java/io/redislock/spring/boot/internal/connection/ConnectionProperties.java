package io.redislock.spring.boot.internal.connection;

import io.redislock.internal.protocol.WireText;
import io.redislock.spring.boot.internal.LocksNotStartedException;
import io.redislock.spring.boot.internal.properties.PropertyNameWarnings;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import org.springframework.boot.context.properties.bind.BindException;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertySource;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.boot.context.properties.source.IterableConfigurationPropertySource;
import org.springframework.core.env.Environment;

/**
 * Reads the properties under {@code redislock.connection}. Text that is not set is empty.
 *
 * <p>They are not bound to a bean, because Spring Boot prints a value that it cannot bind, and Actuator can list such
 * beans. Either could reveal the password.
 */
public record ConnectionProperties(Environment environment, Binder binder) {

    private static final ConfigurationPropertyName PREFIX = ConfigurationPropertyName.of("redislock.connection");
    /** The binder leaves a placeholder in the value if it cannot resolve it. */
    private static final Pattern PLACEHOLDER = Pattern.compile("\\$\\{[\\w.-]+}");

    public static final List<ConfigurationPropertyName> NAMES =
            Stream.of("url", "username", "password", "sentinel-password", "cluster").map(PREFIX::append).toList();

    public ConnectionProperties(Environment environment) {
        this(environment, Binder.get(environment));
    }

    /** Empty and misspelled properties count too, or a mistake would move the locks to the application's Redis. */
    public boolean isAnySet() {
        return NAMES.stream().anyMatch(name -> binder.bind(name.toString(), String.class).isBound())
                || unknownNames().findAny().isPresent();
    }

    public boolean hasSameUrlAs(Environment other) {
        return read(PREFIX.append("url")).equals(new ConnectionProperties(other).read(PREFIX.append("url")));
    }

    /** A warning would not do: with an ignored {@code port} or {@code database}, the locks are in the wrong place. */
    void requireKnownNames() {
        unknownNames().findFirst().ifPresent(name -> {
            throw new LocksNotStartedException("The property " + WireText.shown(name.toString()) + " is unknown.",
                    "Put the address and any database number in redislock.connection.url, as in redis://host:6379/2. "
                            + "Beside it, there are only username, password, sentinel-password and cluster.", null);
        });
    }

    private Stream<ConfigurationPropertyName> unknownNames() {
        return StreamSupport.stream(ConfigurationPropertySources.get(environment).spliterator(), false)
                .filter(IterableConfigurationPropertySource.class::isInstance)
                .flatMap(source -> ((IterableConfigurationPropertySource) source).stream()
                        .filter(name -> isUnknown(name, source)));
    }

    private boolean isUnknown(ConfigurationPropertyName name, ConfigurationPropertySource source) {
        if (PREFIX.equals(name)) {
            // A YAML section whose entries are all commented out sets the prefix itself, to an empty value.
            return !read(name).isEmpty();
        }
        return PREFIX.isAncestorOf(name) && NAMES.stream().noneMatch(known ->
                known.equals(name) || PropertyNameWarnings.isEnvironmentVariableAlias(name, known, source));
    }

    boolean cluster() {
        try {
            return binder.bind(PREFIX + ".cluster", Boolean.class).orElse(false);
        } catch (BindException quotesTheValue) {
            throw new LocksNotStartedException(PREFIX + ".cluster is neither true nor false.",
                    "For a Cluster, set it to true, and list the nodes in redislock.connection.url.", null);
        }
    }

    String readResolved(String property) {
        String value = read(PREFIX.append(property));
        if (PLACEHOLDER.matcher(value).find()) {
            throw new LocksNotStartedException(PREFIX.append(property) + " has an unresolved placeholder.",
                    "Set the variable or property that it names.", null);
        }
        return value;
    }

    private String read(ConfigurationPropertyName name) {
        return binder.bind(name.toString(), String.class).orElse("");
    }
}
