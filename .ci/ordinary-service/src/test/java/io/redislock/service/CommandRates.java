package io.redislock.service;

import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.TimeUnit;

/** Commands a second, as the servers count them: with those inside scripts, and those that they send each other. */
record CommandRates(double primary, double sentinels) {

    static CommandRates measure(RedisServer primary, List<? extends RedisServer> sentinels, int seconds)
            throws IOException, InterruptedException {
        long start = System.nanoTime();
        long ofPrimary = processed(List.of(primary));
        long ofSentinels = processed(sentinels);
        TimeUnit.SECONDS.sleep(seconds);
        double elapsed = (System.nanoTime() - start) / 1e9;
        return new CommandRates((processed(List.of(primary)) - ofPrimary) / elapsed,
                (processed(sentinels) - ofSentinels) / elapsed);
    }

    private static long processed(List<? extends RedisServer> servers) throws IOException {
        long sum = 0;
        for (RedisServer server : servers) {
            try (Socket socket = new Socket(server.host(), server.port())) {
                socket.setSoTimeout((int) Await.PATIENCE.toMillis());
                socket.getOutputStream().write("INFO stats\r\n".getBytes(StandardCharsets.UTF_8));
                Scanner reply = new Scanner(socket.getInputStream(), StandardCharsets.UTF_8);
                reply.findWithinHorizon("total_commands_processed:", 0);
                sum += reply.nextLong();
            }
        }
        return sum;
    }
}
