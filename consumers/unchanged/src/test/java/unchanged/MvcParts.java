package unchanged;

import jakarta.servlet.Filter;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServletRequest;
import java.util.Collections;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.security.config.Customizer;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RestController;

/** A filter and handlers that record what they see of a request. */
@RestController
@ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.SERVLET)
class MvcParts {

    private final Service.Prices prices;

    MvcParts(Service.Prices prices) {
        this.prices = prices;
    }

    @Bean
    static Filter observingFilter() {
        return (request, response, chain) -> {
            observe("filter", (HttpServletRequest) request, response);
            try {
                chain.doFilter(request, response);
            } finally {
                Service.REQUEST_ENDED.release();
            }
        };
    }

    @GetMapping("/price")
    String price(HttpServletRequest request, ServletResponse response) {
        request.getSession().setAttribute("item", "tea");
        observe("handler", request, response);
        return prices.of("tea");
    }

    @PostMapping("/echo")
    String echo(HttpServletRequest request, ServletResponse response, @RequestBody String body) {
        observe("handler", request, response);
        return body;
    }

    @GetMapping("/failure")
    String failure() {
        throw new IllegalStateException("intended");
    }

    private static void observe(String observer, HttpServletRequest request, ServletResponse response) {
        String subject = request.getRequestURI() + " " + observer;
        Facts.addThread(subject);
        Facts.add(subject + " request", request.getClass());
        Facts.add(subject + " response", response.getClass());
        Collections.list(request.getHeaderNames())
                .forEach(name -> Facts.add(subject + " header", name + " " + request.getHeader(name)));
        Collections.list(request.getAttributeNames()).forEach(name -> Facts.add(subject + " attribute", name));
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.SERVLET)
    @ConditionalOnClass(SecurityFilterChain.class)
    static class Security {

        @Bean
        SecurityFilterChain login(HttpSecurity http) throws Exception {
            return http.csrf(csrf -> csrf.disable()).httpBasic(Customizer.withDefaults())
                    .authorizeHttpRequests(requests -> requests.anyRequest().authenticated()).build();
        }
    }
}
