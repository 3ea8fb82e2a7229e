package io.redislock.spring.boot.guide;

import static org.mockito.Mockito.mock;

import io.r2dbc.spi.ConnectionFactory;
import io.redislock.LockListener;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Documentation;
import io.redislock.testsupport.RedisServer;
import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.LocalDate;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.springframework.beans.factory.config.YamlPropertiesFactoryBean;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.core.io.ByteArrayResource;
import org.springframework.data.redis.cache.RedisCacheManager;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.http.client.ReactorResourceFactory;
import org.springframework.http.server.reactive.ServerHttpRequestDecorator;
import org.springframework.r2dbc.connection.R2dbcTransactionManager;
import org.springframework.r2dbc.core.DatabaseClient;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.scheduling.config.ScheduledTaskHolder;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.web.reactive.function.server.RouterFunction;
import org.springframework.web.reactive.function.server.RouterFunctions;
import org.springframework.web.reactive.function.server.ServerResponse;
import org.springframework.web.server.WebFilter;
import reactor.core.scheduler.Schedulers;
import reactor.netty.http.server.HttpServerRequest;

/** One instance of the guide's service, with the guide's configuration. The test triggers its jobs. */
final class ShopInstance implements LockListener, AutoCloseable {

    private static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    private final AtomicInteger disconnects = new AtomicInteger();
    private final AtomicInteger endedCalls = new AtomicInteger();
    private final Set<String> awaited = ConcurrentHashMap.newKeySet();
    private final ConfigurableApplicationContext context;

    ShopInstance(RedisServer redis, ConnectionFactory database, ControlledWork work) {
        YamlPropertiesFactoryBean yaml = new YamlPropertiesFactoryBean();
        yaml.setResources(documentedYaml("shop:"), documentedYaml("single-flight-caches: products"));
        WebFilter counting = (exchange, chain) -> {
            ServerHttpRequestDecorator.<HttpServerRequest>getNativeRequest(exchange.getRequest())
                    .withConnection(connection -> connection.onDispose(disconnects::incrementAndGet));
            return chain.filter(exchange);
        };
        context = new SpringApplicationBuilder(Shop.class).properties(yaml.getObject())
                .initializers((GenericApplicationContext beans) -> {
                    beans.registerBean(ControlledWork.class, () -> work);
                    beans.registerBean(ConnectionFactory.class, () -> database);
                    beans.registerBean(WebFilter.class, () -> counting);
                    beans.getBeanFactory().registerSingleton("listener", this);
                })
                .run("--spring.data.redis.url=" + redis.uri(), "--redislock.connection.url=" + redis.uri(),
                        "--server.address=127.0.0.1", "--server.port=0",
                        "--spring.main.banner-mode=off", "--spring.data.redis.repositories.enabled=false",
                        "--spring.autoconfigure.exclude=org.redisson.spring.starter.RedissonAutoConfigurationV2,"
                                + "org.redisson.spring.starter.RedissonAutoConfigurationV4");
    }

    private static ByteArrayResource documentedYaml(String containing) {
        return new ByteArrayResource(documentedBlock("yaml", containing).getBytes(StandardCharsets.UTF_8));
    }

    static String documentedBlock(String language, String containing) {
        return Documentation.blocks(language).stream().filter(block -> block.contains(containing)).findFirst()
                .orElseThrow();
    }

    <T> T bean(Class<T> type) {
        return context.getBean(type);
    }

    CompletableFuture<HttpResponse<String>> post(String path) {
        return HTTP.sendAsync(HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port() + path))
                .timeout(Await.PATIENCE).POST(HttpRequest.BodyPublishers.noBody()).build(),
                HttpResponse.BodyHandlers.ofString());
    }

    /** Sends a request. Closing the result disconnects, and waits until the server has noticed that. */
    AutoCloseable postAndLeave(String path) throws IOException {
        Socket socket = new Socket("127.0.0.1", port());
        socket.getOutputStream().write(("POST " + path + " HTTP/1.1\r\nHost: shop\r\nContent-Length: 0\r\n\r\n")
                .getBytes(StandardCharsets.US_ASCII));
        return () -> {
            int before = disconnects.get();
            socket.close();
            Await.until("the connection is closed", () -> disconnects.get() > before);
        };
    }

    /** Triggers a job as the scheduler would. The result waits until its lock was refused or released. */
    Runnable triggerJob(String job) {
        int before = endedCalls.get();
        Schedulers.boundedElastic().schedule(bean(ScheduledTaskHolder.class).getScheduledTasks().stream()
                .map(scheduled -> scheduled.getTask().getRunnable())
                .filter(task -> task.toString().endsWith("." + job)).findFirst().orElseThrow());
        return () -> Await.until(job + " ends", () -> endedCalls.get() > before);
    }

    void awaitWaiter(String key) {
        Await.until("a call waits for " + key, () -> awaited.contains(key));
    }

    @Override
    public void waiting(String name, String key) {
        awaited.add(key);
    }

    @Override
    public void notAcquired(String name, String key, Duration waited, long attempts) {
        countIfAJob(key);
    }

    @Override
    public void released(String name, String key, Duration heldFor) {
        countIfAJob(key);
    }

    @Override
    public void close() {
        context.close();
    }

    private void countIfAJob(String key) {
        if (!key.contains(":")) {
            endedCalls.incrementAndGet();
        }
    }

    private int port() {
        return context.getEnvironment().getRequiredProperty("local.server.port", Integer.class);
    }

    /** Defines what Spring Boot 4 has in its R2DBC and cache starters, which these tests lack. */
    @Configuration(proxyBeanMethods = false)
    @EnableAutoConfiguration
    @EnableTransactionManagement
    @Import({OrderController.class, Products.class, ReportCache.class, Jobs.class, Bookings.class})
    static class Shop {

        @Bean
        DatabaseClient databaseClient(ConnectionFactory database) {
            return DatabaseClient.create(database);
        }

        @Bean
        R2dbcTransactionManager transactionManager(ConnectionFactory database) {
            return new R2dbcTransactionManager(database);
        }

        @Bean
        RedisCacheManager cacheManager(RedisConnectionFactory redis) {
            return RedisCacheManager.create(redis);
        }

        @Bean
        TaskScheduler taskScheduler() {
            return mock(TaskScheduler.class);
        }

        @Bean
        RouterFunction<ServerResponse> routes(ReportCache reports, Bookings bookings) {
            LocalDate day = LocalDate.of(2030, 1, 1);
            return RouterFunctions.route()
                    .POST("/reports/{id}", request -> reports.get(request.pathVariable("id"))
                            .flatMap(ServerResponse.ok()::bodyValue))
                    .POST("/rooms/{id}", request -> bookings.book(request.pathVariable("id"), day, day.plusDays(2))
                            .map(String::valueOf).flatMap(ServerResponse.ok()::bodyValue))
                    .build();
        }

        /** Not the global resources of Reactor Netty, which the first instance to be closed would close for all. */
        @Bean
        ReactorResourceFactory reactorResources() {
            ReactorResourceFactory resources = new ReactorResourceFactory();
            resources.setUseGlobalResources(false);
            resources.setShutdownQuietPeriod(Duration.ZERO);
            return resources;
        }
    }
}
