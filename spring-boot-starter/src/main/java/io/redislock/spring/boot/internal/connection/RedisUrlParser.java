package io.redislock.spring.boot.internal.connection;

import io.lettuce.core.RedisURI;
import io.lettuce.core.StaticCredentialsProvider;
import io.redislock.spring.boot.internal.LocksNotStartedException;
import io.redislock.spring.boot.internal.properties.PropertyValueChecks;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Parses {@code redislock.connection.url}. No error quotes any part of it, because any part of a malformed URL may be
 * the password.
 *
 * <p>Lettuce reads only the scheme and the options after the addresses. Given the whole URL, it would quote it in its
 * errors, take a password with a {@code #} for the host, and ignore the port of a host with an underscore.
 */
final class RedisUrlParser {

    private static final Pattern URL = Pattern.compile("(?is)(?:redis|valkey)(?<variant>s?(?<sentinel>-sentinel)?)://"
            + "(?:(?<login>[^/?#]*)@)?(?<addresses>[^/?#]*)(?<options>.*)");
    private static final Pattern ADDRESS =
            Pattern.compile("(?<host>[\\w.-]+|\\[[\\p{XDigit}:.]+])(?::(?<port>[1-9]\\d{0,4}))?");
    /** Lettuce silently ignores other parameters, such as {@code ssl=true}, and {@code db} in capitals. */
    private static final String PARAMETER = "(?:(?:db|(?i:database))=\\d+|(?i:timeout=\\d+(?:[num]s|[smhd])?)"
            + "|(?i:clientName|libraryName|libraryVersion|verifyPeer|sentinelMasterId)=[^&;#]+)";
    private static final Pattern OPTIONS =
            Pattern.compile("(?:/\\d*)?(?:\\?" + PARAMETER + "(?:[&;]" + PARAMETER + ")*)?(?:#[^/?&=]+)?");
    private static final Pattern PRIMARY_NAME = Pattern.compile("(?i)#.|sentinelMasterId=");
    private static final Pattern TIMEOUT = Pattern.compile("(?i)[?&;]timeout=(\\w+)");
    private static final Pattern COMMENT = Pattern.compile("\\s#|#\\s");
    private static final int MAX_PORT = 65_535;

    private static final String FORMS = "Write redis://host:6379, rediss://host:6380 for TLS, or "
            + "redis-sentinel://host1:26379,host2:26379#primary-name. For a Cluster, write "
            + "redis://host1:6379,host2:6379, and set redislock.connection.cluster=true.";
    private static final String ESCAPING =
            "Put the password in redislock.connection.password, where it needs no percent-encoding.";

    private RedisUrlParser() {
    }

    /**
     * Returns the seeds of a Cluster, or else one URI. A {@code username} or {@code password} that is not empty
     * overrides the one in the URL.
     */
    static List<RedisURI> parse(String url, String username, String password, boolean cluster) {
        require(!url.isEmpty(), "is empty or not set", FORMS);
        require(!url.startsWith("\"") && !url.startsWith("'"), "is in quotes",
                "Remove them. A properties file or an env file keeps quotes as a part of the value.");
        Matcher parts = URL.matcher(url);
        require(parts.matches(), "does not begin with a supported scheme", FORMS);
        require(url.indexOf("://") == url.lastIndexOf("://"), "has more than one scheme", FORMS);
        String options = parts.group("options");
        require(!options.contains("@"), "has a /, ? or # before its @", ESCAPING);
        List<String> addresses = Stream.of(parts.group("addresses").split(",", -1)).map(String::strip).toList();
        boolean sentinel = parts.group("sentinel") != null;
        // A space is allowed between the last Sentinel and the name of the primary.
        require(!COMMENT.matcher(sentinel ? options : parts.group("addresses") + options).find(),
                "is followed by a # comment", "Move the comment to a line of its own.");
        require(!(sentinel && cluster), "names Sentinels, but redislock.connection.cluster is true", FORMS);
        require(sentinel || cluster || addresses.size() == 1, "has several addresses for a standalone Redis", FORMS);
        require(sentinel == PRIMARY_NAME.matcher(options).find(),
                sentinel ? "lacks the name of the primary" : "names a primary, but is not a Sentinel URL", FORMS);

        RedisURI settings = parseOptions("redis" + parts.group("variant"), options);
        TIMEOUT.matcher(options).results().forEach(timeout -> PropertyValueChecks
                .warnIfDurationLacksUnit("In redislock.connection.url, timeout", timeout.group(1)));
        settings.setCredentialsProvider(
                parseLogin(Objects.requireNonNullElse(parts.group("login"), ""), username, password));
        RedisURI template = sentinel ? settings.getSentinels().remove(0) : settings;
        List<RedisURI> servers = addresses.stream().map(address -> withAddress(template, address)).toList();
        if (!sentinel) {
            return servers;
        }
        settings.getSentinels().addAll(servers);
        return List.of(settings);
    }

    private static RedisURI parseOptions(String scheme, String options) {
        try {
            if (OPTIONS.matcher(options).matches()) {
                return RedisURI.create(scheme.toLowerCase(Locale.ROOT) + "://template" + options);
            }
        } catch (IllegalArgumentException | ArithmeticException quotesTheUrl) {
            // The error below replaces it.
        }
        throw mistake("has an invalid database number, parameter or primary name",
                "The valid parameters are timeout, verifyPeer (FULL, CA or NONE), database, clientName, libraryName, "
                        + "libraryVersion and sentinelMasterId. Write the parts in this order: "
                        + "/2?timeout=5s&clientName=shop#primary-name. For TLS, begin with rediss://.");
    }

    private static RedisURI withAddress(RedisURI template, String address) {
        Matcher parts = ADDRESS.matcher(address);
        require(parts.matches(), "has an invalid host or port", FORMS);
        int port = parts.group("port") == null ? template.getPort() : Integer.parseInt(parts.group("port"));
        require(port <= MAX_PORT, "has an invalid host or port", FORMS);
        return new LoginHidingUri(template, parts.group("host"), port);
    }

    private static StaticCredentialsProvider parseLogin(String login, String username, String password) {
        // Lettuce and Spring Boot take a login without a colon for the password. Beside a password, it is the user.
        String[] inUrl = (login.contains(":") ? login : password.isEmpty() ? ":" + login : login + ":").split(":", 2);
        String user = username.isEmpty() ? decode(inUrl[0]) : username;
        String secret = password.isEmpty() ? decode(inUrl[1]) : password;
        // Without a password, Lettuce does not log in, and so acts as the default user.
        if (secret.isEmpty() && !user.isEmpty() && !user.equals("default")) {
            throw new LocksNotStartedException("redislock.connection has a user name, but no password.",
                    "Set redislock.connection.password.", null);
        }
        return new StaticCredentialsProvider(user.isEmpty() ? null : user,
                secret.isEmpty() ? null : secret.toCharArray());
    }

    private static String decode(String text) {
        try {
            return URLDecoder.decode(text.replace("+", "%2B"), StandardCharsets.UTF_8);
        } catch (IllegalArgumentException quotesTheText) {
            throw mistake("has a stray % before its @", ESCAPING);
        }
    }

    private static void require(boolean valid, String fault, String remedy) {
        if (!valid) {
            throw mistake(fault, remedy);
        }
    }

    private static LocksNotStartedException mistake(String fault, String remedy) {
        return new LocksNotStartedException("redislock.connection.url " + fault + ".", remedy, null);
    }
}
