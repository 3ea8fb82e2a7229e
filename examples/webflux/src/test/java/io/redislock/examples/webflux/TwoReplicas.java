package io.redislock.examples.webflux;

import io.redislock.testsupport.RedisServer;

/**
 * Two replicas on one Redis, shared by the tests that only use them. Each test takes an order of its own. No lease ends
 * by itself while a test runs, so a lock that is gone was released.
 */
final class TwoReplicas {

    static final GatedPayments PAYMENTS = new GatedPayments();
    static final Replica A = start("A");
    static final Replica B = start("B");

    private TwoReplicas() {
    }

    private static Replica start(String name) {
        // The server ends with the JVM too, and a replica that closed then would wait for it for some seconds.
        return Replica.start(name, RedisServer.shared(), PAYMENTS, "--orders.expiry=10m", Replica.PATIENT,
                "--spring.main.register-shutdown-hook=false");
    }
}
