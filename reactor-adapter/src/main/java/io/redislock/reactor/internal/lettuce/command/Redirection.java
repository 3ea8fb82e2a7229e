package io.redislock.reactor.internal.lettuce.command;

import io.lettuce.core.RedisURI;
import org.jspecify.annotations.Nullable;

/** Addresses in the errors by which a node of a Cluster says where a key is: {@code MOVED 3999 127.0.0.1:6381}. */
public final class Redirection {

    private Redirection() {
    }

    /** Whether another server has the slot. */
    public static boolean isMoved(@Nullable Throwable error) {
        return error != null && String.valueOf(error.getMessage()).startsWith("MOVED ");
    }

    /** The address that an error names. Without a host, it is that of the server that has answered. */
    public static String address(String error, String answeredBy) {
        String named = error.split(" ")[2];
        return named.startsWith(":") ? answeredBy.substring(0, answeredBy.lastIndexOf(':')) + named : named;
    }

    /** An address as errors name it. */
    public static String address(RedisURI uri) {
        return uri.getHost() + ":" + uri.getPort();
    }

    /** The URI of the server that an error names, with the settings of the one that has answered. */
    public static RedisURI uri(Throwable moved, RedisURI answeredBy) {
        return uri(address(String.valueOf(moved.getMessage()), address(answeredBy)), answeredBy);
    }

    /** The URI of an address, with the settings of another one. */
    public static RedisURI uri(String address, RedisURI settings) {
        int colon = address.lastIndexOf(':');
        return RedisURI.builder(settings)
                .withHost(address.substring(0, colon))
                .withPort(Integer.parseInt(address.substring(colon + 1)))
                .build();
    }
}
