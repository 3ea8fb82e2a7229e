package shop;

import io.vertx.ext.web.RoutingContext;
import jakarta.enterprise.context.RequestScoped;
import jakarta.inject.Inject;

@RequestScoped
class Customer {

    @Inject
    RoutingContext request;

    String name() {
        return request.request().getHeader("Customer");
    }
}
