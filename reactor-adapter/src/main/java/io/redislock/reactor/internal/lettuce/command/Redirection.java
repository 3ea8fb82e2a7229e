package io.redislock.reactor.internal.lettuce.command;

import io.lettuce.core.RedisURI;

/** Addresses in the errors by which a node of a Cluster says where a key is: {@code MOVED 3999 127.0.0.1:6381}. */
public final class Redirection {

    private Redirection() {
    }

    /** The address that an error names. Without a host, it is that of the server that has answered. */
    public static String address(String error, String answeredBy) {
        String named = error.split(" ")[2];
        int colon = named.lastIndexOf(':'); // an IPv6 address has more, and may begin with one
        String host = named.substring(0, colon).replace("[", "").replace("]", "");
        boolean unknown = host.isEmpty() || host.equals("?");
        return (unknown ? answeredBy.substring(0, answeredBy.lastIndexOf(':')) : host) + named.substring(colon);
    }

    /** An address as errors name it. */
    public static String address(RedisURI uri) {
        return uri.getHost() + ":" + uri.getPort();
    }

    /** The URI of an address, with the settings of another one. Like Lettuce, it ignores the database. */
    public static RedisURI uri(String address, RedisURI settings) {
        int colon = address.lastIndexOf(':');
        return RedisURI.builder(settings)
                .withDatabase(0)
                .withHost(address.substring(0, colon))
                .withPort(Integer.parseInt(address.substring(colon + 1)))
                .build();
    }
}
