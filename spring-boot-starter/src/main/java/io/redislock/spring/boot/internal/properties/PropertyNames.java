package io.redislock.spring.boot.internal.properties;

import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.ReactiveRedisLocks;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertySource;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.boot.context.properties.source.IterableConfigurationPropertySource;
import org.springframework.core.env.Environment;

/** Warns of properties that nothing reads, because their name or their prefix is wrong. */
public final class PropertyNames {

    public static final ConfigurationPropertyName PREFIX = ConfigurationPropertyName.of("redislock");

    private static final Log LOG = LogFactory.getLog(ReactiveRedisLocks.class);
    /** Matches {@link #letters}. */
    private static final Pattern SIMILAR_PREFIX = Pattern.compile(
            "(?:spring(?:boot|data)?|(management(?:health|endpoints?)?))?(?:reactive)?redislock(s?(.+))");
    /** What Actuator does read under a similar prefix. Matches {@link #letters}. */
    private static final Pattern ACTUATOR = Pattern.compile(
            "management(?:healthredislockenabled|endpointredislocks(?:enabled|access|cachetimetolive))");
    private static final Pattern SEPARATOR = Pattern.compile("\\P{Alnum}");

    private final Environment environment;
    private final List<ConfigurationPropertyName> known;
    private final List<ConfigurationPropertyName> lists;

    /** @param lists those of the known properties that can also be set element by element */
    public PropertyNames(Environment environment, List<ConfigurationPropertyName> known,
            List<ConfigurationPropertyName> lists) {
        this.environment = environment;
        this.known = known;
        this.lists = lists;
    }

    public void warnOfUnread() {
        List<IterableConfigurationPropertySource> listed = sources()
                .filter(IterableConfigurationPropertySource.class::isInstance)
                .map(IterableConfigurationPropertySource.class::cast).toList();
        listed.stream().flatMap(this::misplaced).distinct().forEach(LOG::warn);
        listed.stream().flatMap(this::unknown)
                .distinct()
                .forEach(name -> LOG.warn("The property " + WireText.shown(name.toString())
                        + " is unknown and ignored. Remove it, or use one of these: " + known.stream()
                                .map(other -> other.getLastElement(ConfigurationPropertyName.Form.DASHED))
                                .sorted().collect(Collectors.joining(", ")) + "."));
    }

    private Stream<String> misplaced(IterableConfigurationPropertySource names) {
        return names.stream().filter(name -> !PREFIX.isAncestorOf(name)).map(PropertyNames::withoutIndex)
                .flatMap(name -> rightPlace(name).stream().map(remedy ->
                        "The property " + WireText.shown(name.toString()) + " does not configure locks. " + remedy));
    }

    /** Except under Actuator's, only our own names count under a similar prefix, which may belong to others. */
    private Optional<String> rightPlace(ConfigurationPropertyName name) {
        Matcher similar = SIMILAR_PREFIX.matcher(letters(name));
        if (!similar.matches() || ACTUATOR.matcher(similar.group()).matches()) {
            return Optional.empty();
        }
        // An "s" may end the prefix, or begin the name.
        List<String> readings = List.of(PREFIX + similar.group(2), PREFIX + similar.group(3));
        Optional<ConfigurationPropertyName> meant =
                known.stream().filter(ours -> readings.contains(letters(ours))).findFirst();
        if (meant.isPresent() && refersTo(meant.get(), name)) {
            return Optional.empty();
        }
        // A setting meant for the health indicator must not lead to advice that switches off the locks.
        if (similar.group(1) != null && (meant.isEmpty() || similar.group(3).equals("enabled"))) {
            return Optional.of("Locks are configured under redislock, their health indicator by "
                    + "management.health.redislock.enabled, and their endpoint under management.endpoint.redislocks.");
        }
        return meant.map(ours -> "Write %s, or %s in the environment."
                .formatted(ours, SEPARATOR.matcher(ours.toString()).replaceAll("_").toUpperCase(Locale.ROOT)));
    }

    /** As in {@code redislock.key-prefix=${REDIS_LOCK_KEY_PREFIX}}. */
    private boolean refersTo(ConfigurationPropertyName name, ConfigurationPropertyName other) {
        return sources().flatMap(source -> Stream.ofNullable(source.getConfigurationProperty(name)))
                .anyMatch(property -> letters(property.getValue()).contains(letters(other)));
    }

    private static String letters(Object text) {
        return SEPARATOR.matcher(text.toString()).replaceAll("").toLowerCase(Locale.ROOT);
    }

    private Stream<ConfigurationPropertySource> sources() {
        return StreamSupport.stream(ConfigurationPropertySources.get(environment).spliterator(), false);
    }

    private Stream<ConfigurationPropertyName> unknown(IterableConfigurationPropertySource names) {
        return names.stream().filter(PREFIX::isAncestorOf)
                .filter(name -> candidates(name).noneMatch(ours -> ours.equals(name) || isAlias(name, ours, names)));
    }

    private Stream<ConfigurationPropertyName> candidates(ConfigurationPropertyName name) {
        return withoutIndex(name).equals(name) ? known.stream() : lists.stream()
                .map(list -> list.append("[" + name.getLastElement(ConfigurationPropertyName.Form.ORIGINAL) + "]"));
    }

    /** REDISLOCK_FAIL_FAST is listed as redislock.fail.fast, yet sets redislock.fail-fast. */
    private static boolean isAlias(ConfigurationPropertyName name, ConfigurationPropertyName ours,
            ConfigurationPropertySource source) {
        return ours.toString().replace('-', '.').equals(name.toString())
                && source.getConfigurationProperty(ours) != null;
    }

    private static ConfigurationPropertyName withoutIndex(ConfigurationPropertyName name) {
        return !name.isEmpty() && name.isNumericIndex(name.getNumberOfElements() - 1) ? name.getParent() : name;
    }
}
