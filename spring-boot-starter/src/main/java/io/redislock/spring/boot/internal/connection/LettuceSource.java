package io.redislock.spring.boot.internal.connection;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.RedisURI;
import java.lang.reflect.Method;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.framework.Advised;
import org.springframework.aot.hint.ExecutableMode;
import org.springframework.aot.hint.RuntimeHints;
import org.springframework.aot.hint.RuntimeHintsRegistrar;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.data.redis.connection.RedisClusterConfiguration;
import org.springframework.data.redis.connection.RedisNode;
import org.springframework.data.redis.connection.RedisSentinelConfiguration;
import org.springframework.data.redis.connection.RedisSocketConfiguration;
import org.springframework.data.redis.connection.RedisStaticMasterReplicaConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.util.ReflectionUtils;

/**
 * The Redis of the locks: the client of one of Spring's connection factories. The locks derive theirs from it, with its
 * addresses, credentials, database and TLS, so nothing is configured twice.
 */
public final class LettuceSource implements RedisSource {

    /** A field of the connection factory. */
    private static final String CONFIGURATION = "configuration";

    private final LettuceConnectionFactory factory;
    private final boolean ofApplication;
    /** Kept for threads that must not call the factory, whose proxy may wait for a refresh. */
    private volatile String address = "";

    private LettuceSource(LettuceConnectionFactory factory, boolean ofApplication) {
        this.factory = factory;
        this.ofApplication = ofApplication;
    }

    /** The Redis that the rest of the application uses too. */
    public static LettuceSource ofApplication(LettuceConnectionFactory factory) {
        return new LettuceSource(factory, true);
    }

    /** The Redis of the factory that has the locks' qualifier. */
    public static LettuceSource ofLocksAlone(LettuceConnectionFactory factory) {
        return new LettuceSource(factory, false);
    }

    @Override
    public AbstractRedisClient start() {
        if (!factory.isRunning()) {
            factory.start();
        }
        return factory.getRequiredNativeClient();
    }

    @Override
    public CompletableFuture<Void> stop() {
        return CompletableFuture.completedFuture(null); // Spring stops the factory
    }

    @Override
    public @Nullable AbstractRedisClient currentClient() {
        try {
            address = readAddress();
            return factory.isRunning() ? factory.getNativeClient() : null;
        } catch (IllegalStateException stoppedMeanwhile) {
            return null;
        }
    }

    @Override
    public List<RedisURI> uris() {
        return masterAndReplicas().stream().map(this::uri).toList();
    }

    @Override
    public int phase() {
        return factory.getPhase();
    }

    @Override
    public String describe() {
        return address;
    }

    @Override
    public String settings() {
        return ofApplication ? "spring.data.redis" : "the bean with @RedisLockConnectionFactory";
    }

    @Override
    public boolean holdsApplicationData() {
        return ofApplication;
    }

    private String readAddress() {
        RedisSentinelConfiguration sentinels = factory.getSentinelConfiguration();
        if (sentinels != null) {
            return "the master that the Sentinels at " + listed(sentinels.getSentinels()) + " know";
        }
        RedisClusterConfiguration cluster = factory.getClusterConfiguration();
        if (cluster != null) {
            return listed(cluster.getClusterNodes()) + " (Cluster)";
        }
        List<RedisNode> nodes = masterAndReplicas();
        if (!nodes.isEmpty()) {
            return listed(nodes) + " (master and replicas)";
        }
        RedisSocketConfiguration socket = factory.getSocketConfiguration();
        return socket != null ? socket.getSocket() : factory.getHostName() + ":" + factory.getPort();
    }

    private static String listed(Collection<RedisNode> nodes) {
        return nodes.stream().map(Object::toString).collect(Collectors.joining(", "));
    }

    // ---- a static set of a master and its replicas, whose addresses neither the factory nor its client tells --------

    /** Empty for a connection of another kind. */
    private List<RedisNode> masterAndReplicas() {
        DirectFieldAccessor fields = new DirectFieldAccessor(target());
        return fields.isReadableProperty(CONFIGURATION)
                && fields.getPropertyValue(CONFIGURATION) instanceof RedisStaticMasterReplicaConfiguration several
                ? several.getNodes().stream().map(node -> new RedisNode(node.getHostName(), node.getPort())).toList()
                : List.of();
    }

    /** With the settings that the factory's own connections have. */
    private RedisURI uri(RedisNode node) {
        Method uri = uriMethod();
        ReflectionUtils.makeAccessible(uri);
        return (RedisURI) ReflectionUtils.invokeMethod(uri, target(), node.getHost(), node.getPort());
    }

    /** A proxy, such as a scope's, has none of the factory's private state. */
    private Object target() {
        Object target = factory;
        try {
            while (target instanceof Advised proxy
                    && proxy.getTargetSource().getTarget() instanceof LettuceConnectionFactory behind) {
                target = behind;
            }
        } catch (Exception failed) {
            throw new IllegalStateException("The connection factory cannot be read", failed);
        }
        return target;
    }

    private static Method uriMethod() {
        return Objects.requireNonNull(ReflectionUtils.findMethod(LettuceConnectionFactory.class,
                "createRedisURIAndApplySettings", String.class, int.class));
    }

    /** Lets a native image keep the field and the method. */
    public static final class Hints implements RuntimeHintsRegistrar {

        @Override
        public void registerHints(RuntimeHints hints, @Nullable ClassLoader loader) {
            hints.reflection().registerMethod(uriMethod(), ExecutableMode.INVOKE)
                    .registerType(LettuceConnectionFactory.class, type -> type.withField(CONFIGURATION));
        }
    }
}
