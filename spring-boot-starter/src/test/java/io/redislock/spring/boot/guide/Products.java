package io.redislock.spring.boot.guide;

import java.time.Duration;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.stereotype.Service;
import reactor.core.publisher.Mono;

// snippet: guide-cacheable
@Service
@EnableCaching
class Products {

    interface Catalog {
        Mono<String> describe(String id); // empty for an unknown ID
    }

    private final Catalog catalog;

    Products(Catalog catalog) {
        this.catalog = catalog;
    }

    @Cacheable(cacheNames = "products", sync = true)
    public Mono<String> description(String id) {
        return catalog.describe(id).timeout(Duration.ofSeconds(20));
    }
}
// end
