package io.redislock.spring.boot.internal.connection;

import io.lettuce.core.RedisURI;

/**
 * A URI that prints only its address. Lettuce's errors quote a Cluster's seeds with their user name, which is a secret
 * if {@code redis://PASSWORD@host} stands beside {@code redislock.connection.password}.
 */
@SuppressWarnings("serial")
final class LoginHidingUri extends RedisURI {

    /** Copies the settings that {@link RedisUrlParser} accepts for a server. */
    LoginHidingUri(RedisURI settings, String host, int port) {
        setHost(host);
        setPort(port);
        applySsl(settings);
        applyAuthentication(settings);
        setTimeout(settings.getTimeout());
        setDatabase(settings.getDatabase());
        setClientName(settings.getClientName());
        setLibraryName(settings.getLibraryName());
        setLibraryVersion(settings.getLibraryVersion());
    }

    @Override
    public String toString() {
        return getHost() + ":" + getPort();
    }
}
