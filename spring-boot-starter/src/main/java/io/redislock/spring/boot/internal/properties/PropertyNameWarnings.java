package io.redislock.spring.boot.internal.properties;

import io.redislock.internal.protocol.WireText;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertySource;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.boot.context.properties.source.IterableConfigurationPropertySource;
import org.springframework.core.env.Environment;

import static io.redislock.spring.boot.internal.BlockingLog.LOG;

/**
 * Warns of properties that seem meant for the locks, but are ignored because their name or prefix is wrong.
 *
 * @param listProperties the known properties that also take an index, as in {@code name[0]}
 */
public record PropertyNameWarnings(Environment environment, List<ConfigurationPropertyName> knownProperties,
        List<ConfigurationPropertyName> listProperties) {

    public static final ConfigurationPropertyName PREFIX = ConfigurationPropertyName.of("redislock");

    /**
     * Matches a name whose prefix resembles {@code redislock}, such as {@code spring.redis-lock.expiry}, after
     * {@link #toLowerCaseAlphanumeric}. Group 1 is a leading Actuator part, if any. Group 2 is the text after
     * "redislock", and group 3 is that text without a leading "s".
     */
    private static final Pattern SIMILAR_PREFIX = Pattern.compile(
            "(?:spring(?:boot|data)?|(management(?:health|endpoints?)?))?(?:reactive)?redislock(s?(.+))");
    /** Matches the valid Actuator properties, normalized in the same way. */
    private static final Pattern ACTUATOR_PROPERTIES = Pattern.compile(
            "management(?:healthredislockenabled|endpointredislocks(?:enabled|access|cachetimetolive))");
    private static final Pattern SEPARATOR = Pattern.compile("\\P{Alnum}");

    public void warnOfIgnoredProperties() {
        List<IterableConfigurationPropertySource> listed = propertySources()
                .filter(IterableConfigurationPropertySource.class::isInstance)
                .map(IterableConfigurationPropertySource.class::cast).toList();
        listed.stream().flatMap(this::describeMisplacedProperties).distinct().forEach(LOG::warn);
        listed.stream().flatMap(this::findUnknownProperties)
                .distinct()
                .forEach(name -> LOG.warn("The property " + WireText.shown(name.toString())
                        + " is unknown and ignored. Remove it, or use one of these: " + knownProperties.stream()
                                .map(other -> other.subName(1).toString())
                                .sorted().collect(Collectors.joining(", ")) + "."));
    }

    private Stream<String> describeMisplacedProperties(IterableConfigurationPropertySource names) {
        return names.stream().filter(name -> !PREFIX.isAncestorOf(name)).map(PropertyNameWarnings::withoutIndex)
                .flatMap(name -> createHintForWrongPrefix(name).stream().map(remedy ->
                        "The property " + WireText.shown(name.toString()) + " does not configure locks. " + remedy));
    }

    /**
     * A similar prefix may belong to another library, so a hint is given only if the rest of the name is a known
     * property. An invalid Actuator name, such as {@code management.redislock.foo}, gets a hint whatever its ending.
     */
    private Optional<String> createHintForWrongPrefix(ConfigurationPropertyName name) {
        Matcher similar = SIMILAR_PREFIX.matcher(toLowerCaseAlphanumeric(name));
        if (!similar.matches() || ACTUATOR_PROPERTIES.matcher(similar.group()).matches()) {
            return Optional.empty();
        }
        // Without separators, an "s" after "redislock" is ambiguous: it is a typo in redislocks.expiry, but begins a
        // word in redis-lock.single-flight-wait.
        List<String> readings = List.of(PREFIX + similar.group(2), PREFIX + similar.group(3));
        Optional<ConfigurationPropertyName> meant =
                knownProperties.stream().filter(knownName -> readings.contains(toLowerCaseAlphanumeric(knownName)))
                        .findFirst();
        if (meant.isPresent() && valueRefersTo(meant.get(), name)) {
            return Optional.empty();
        }
        // management.redislock.enabled=false is probably meant for the health indicator. The usual hint,
        // redislock.enabled, would disable the locks themselves.
        if (similar.group(1) != null && (meant.isEmpty() || similar.group(3).equals("enabled"))) {
            return Optional.of("Locks are configured under redislock, their health indicator by "
                    + "management.health.redislock.enabled, and their endpoint under management.endpoint.redislocks.");
        }
        return meant.map(knownName -> "Write %s, or %s in the environment."
                .formatted(knownName,
                        SEPARATOR.matcher(knownName.toString()).replaceAll("_").toUpperCase(Locale.ROOT)));
    }

    /**
     * Returns whether the value of the property {@code name} mentions the property {@code other}, as in
     * {@code redislock.key-prefix=${REDIS_LOCK_KEY_PREFIX}}. The other property is then in use and needs no warning.
     */
    private boolean valueRefersTo(ConfigurationPropertyName name, ConfigurationPropertyName other) {
        return propertySources().flatMap(source -> Stream.ofNullable(source.getConfigurationProperty(name)))
                .anyMatch(property -> toLowerCaseAlphanumeric(property.getValue())
                        .contains(toLowerCaseAlphanumeric(other)));
    }

    private static String toLowerCaseAlphanumeric(Object text) {
        return SEPARATOR.matcher(text.toString()).replaceAll("").toLowerCase(Locale.ROOT);
    }

    private Stream<ConfigurationPropertySource> propertySources() {
        return StreamSupport.stream(ConfigurationPropertySources.get(environment).spliterator(), false);
    }

    private Stream<ConfigurationPropertyName> findUnknownProperties(IterableConfigurationPropertySource names) {
        return names.stream().filter(PREFIX::isAncestorOf)
                .filter(name -> knownNamesWithSameIndex(name).noneMatch(knownName -> knownName.equals(name)
                        || isEnvironmentVariableAlias(name, knownName, names)));
    }

    private Stream<ConfigurationPropertyName> knownNamesWithSameIndex(ConfigurationPropertyName name) {
        return withoutIndex(name).equals(name) ? knownProperties.stream() : listProperties.stream()
                .map(list -> list.append("[" + name.getLastElement(ConfigurationPropertyName.Form.ORIGINAL) + "]"));
    }

    /**
     * Returns whether the name is how Spring lists an environment variable that sets the known property. For example,
     * {@code REDISLOCK_FAIL_FAST} is listed as {@code redislock.fail.fast}, but sets {@code redislock.fail-fast}.
     */
    public static boolean isEnvironmentVariableAlias(ConfigurationPropertyName name,
            ConfigurationPropertyName knownName, ConfigurationPropertySource source) {
        return knownName.toString().replace('-', '.').equals(name.toString())
                && source.getConfigurationProperty(knownName) != null;
    }

    private static ConfigurationPropertyName withoutIndex(ConfigurationPropertyName name) {
        return !name.isEmpty() && name.isNumericIndex(name.getNumberOfElements() - 1) ? name.getParent() : name;
    }
}
