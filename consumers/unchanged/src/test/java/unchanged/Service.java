package unchanged;

import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import java.util.Scanner;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Import;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;

/** The process of an {@link Application}. It starts, calls itself, and writes its {@link Facts} to a file. */
@EnableAutoConfiguration
@EnableScheduling
@Import({Service.Prices.class, Service.Caching.class, WebFluxParts.class, MvcParts.class})
class Service {

    /** The application's filter releases it when it has seen the end of a request. */
    static final Semaphore REQUEST_ENDED = new Semaphore(0);
    /** A handler releases it when its client may leave. */
    static final Semaphore HANDLER_WAITS = new Semaphore(0);
    private static final Semaphore JOB_RAN = new Semaphore(0);

    @EnableCaching
    @ConditionalOnClass(name = "org.springframework.data.redis.cache.RedisCacheManager")
    static class Caching {
    }

    static class Prices {

        private int loads;

        @Cacheable("prices")
        public String of(String item) {
            return item + " from load " + ++loads;
        }

        @Scheduled(cron = "* * * * * *")
        public void refresh() {
            Facts.addThread("job");
            JOB_RAN.release();
        }
    }

    public static void main(String[] args) throws Exception {
        try (ConfigurableApplicationContext context = SpringApplication.run(Service.class)) {
            int port = context.getEnvironment().getRequiredProperty("local.server.port", Integer.class);
            call(port, "GET", "/price", "");
            call(port, "POST", "/echo", "a body");
            call(port, "GET", "/failure", "");
            call(port, "GET", "/unknown", "");
            if (context.containsBean("webHandler")) {
                leave(port, "GET", "/silence", "");
                leave(port, "POST", "/silence-after-body", "a body");
                leave(port, "GET", "/stream", "");
            }
            await(JOB_RAN);
            Facts.add("cached", context.getBean(Prices.class).of("tea"));
            ContextFacts.addAllOf(context.getBeanFactory());
        }
        Files.write(Path.of(args[0]), Facts.LINES);
    }

    private static void call(int port, String method, String path, String body) throws Exception {
        try (Socket client = send(port, method, path, body)) {
            new String(client.getInputStream().readAllBytes(), StandardCharsets.UTF_8).lines()
                    .map(line -> line.replaceAll("(Date: |SESSION(ID)?=|\"(timestamp|requestId)\":\")[^;\"]*", "$1"))
                    .forEach(line -> Facts.add(path + " response", line));
            await(REQUEST_ENDED);
        }
    }

    private static void leave(int port, String method, String path, String body) throws Exception {
        try (Socket client = send(port, method, path, body)) {
            await(HANDLER_WAITS);
            if (path.equals("/stream")) { // Leaving during a write would end the request in one of several ways.
                new Scanner(client.getInputStream(), StandardCharsets.UTF_8).findWithinHorizon("first[^\r]*\r\n", 0);
            }
        }
        await(REQUEST_ENDED);
    }

    private static Socket send(int port, String method, String path, String body) throws IOException {
        Socket client = new Socket(InetAddress.getLoopbackAddress(), port);
        client.setSoTimeout(60_000);
        String login = Base64.getEncoder().encodeToString("user:secret".getBytes(StandardCharsets.UTF_8));
        client.getOutputStream().write(String.join("\r\n", method + " " + path + " HTTP/1.1", "Host: localhost",
                "Authorization: Basic " + login, "Connection: close", "Content-Type: text/plain",
                "Content-Length: " + body.length(), "", body).getBytes(StandardCharsets.UTF_8));
        return client;
    }

    private static void await(Semaphore event) throws InterruptedException {
        if (!event.tryAcquire(60, TimeUnit.SECONDS)) {
            throw new IllegalStateException("Timed out");
        }
    }
}
