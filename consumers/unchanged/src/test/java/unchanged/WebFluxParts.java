package unchanged;

import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.security.config.Customizer;
import org.springframework.security.config.web.server.ServerHttpSecurity;
import org.springframework.security.web.server.SecurityWebFilterChain;
import org.springframework.util.ClassUtils;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RequestMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.server.ServerWebExchange;
import org.springframework.web.server.WebFilter;
import org.springframework.web.server.WebSession;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** A filter and handlers that record what they see of a request. */
@RestController
@ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.REACTIVE)
class WebFluxParts {

    /** Spring Security's changes of thread race with each other. */
    private static final boolean THREAD_IS_CERTAIN =
            !ClassUtils.isPresent("org.springframework.security.web.server.SecurityWebFilterChain", null);

    private final Service.Prices prices;

    WebFluxParts(Service.Prices prices) {
        this.prices = prices;
    }

    @Bean
    static WebFilter observingFilter() {
        return (exchange, chain) -> observe("filter", exchange).then(chain.filter(exchange)).doFinally(signal -> {
            Facts.add(exchange.getRequest().getPath() + " filter's end", signal);
            Service.REQUEST_ENDED.release();
        });
    }

    @GetMapping("/price")
    Mono<String> price(ServerWebExchange exchange, WebSession session) {
        session.getAttributes().put("item", "tea");
        return observe("handler", exchange).thenReturn(prices.of("tea"));
    }

    @PostMapping("/echo")
    Mono<String> echo(ServerWebExchange exchange, @RequestBody Mono<String> body) {
        return observe("handler", exchange).then(body);
    }

    @GetMapping("/failure")
    Mono<String> failure() {
        return Mono.error(new IllegalStateException("intended"));
    }

    @RequestMapping({"/silence", "/silence-after-body"})
    Mono<String> silence(ServerWebExchange exchange, @RequestBody(required = false) Mono<String> body) {
        return body.then(waitForDisconnect(exchange));
    }

    @GetMapping(path = "/stream", produces = "text/event-stream")
    Flux<String> stream(ServerWebExchange exchange) {
        return Flux.just("first").concatWith(waitForDisconnect(exchange));
    }

    private static Mono<String> waitForDisconnect(ServerWebExchange exchange) {
        return Mono.<String>never().doOnSubscribe(subscription -> Service.HANDLER_WAITS.release())
                .doFinally(signal -> Facts.add(exchange.getRequest().getPath() + " handler's end", signal));
    }

    private static Mono<Void> observe(String observer, ServerWebExchange exchange) {
        return Mono.deferContextual(context -> {
            String subject = exchange.getRequest().getPath() + " " + observer;
            if (THREAD_IS_CERTAIN) {
                Facts.addThread(subject);
            }
            Facts.add(subject + " exchange", exchange.getClass());
            Facts.add(subject + " request", exchange.getRequest().getClass());
            Facts.add(subject + " response", exchange.getResponse().getClass());
            exchange.getRequest().getHeaders().forEach((name, values) -> Facts.add(subject + " header", name + values));
            exchange.getAttributes().keySet().forEach(name -> Facts.add(subject + " attribute", name));
            context.forEach((key, value) -> Facts.add(subject + " context", key));
            return Mono.empty();
        });
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.REACTIVE)
    @ConditionalOnClass(SecurityWebFilterChain.class)
    static class Security {

        @Bean
        SecurityWebFilterChain login(ServerHttpSecurity http) {
            return http.csrf(ServerHttpSecurity.CsrfSpec::disable).httpBasic(Customizer.withDefaults())
                    .authorizeExchange(requests -> requests.anyExchange().authenticated()).build();
        }
    }
}
