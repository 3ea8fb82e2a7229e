package shop;

import static io.redislock.RedisLockException.busy;
import static io.redislock.RedisLockException.unavailable;

import io.quarkus.hibernate.reactive.panache.Panache;
import io.redislock.LockLostException;
import io.smallrye.mutiny.Uni;
import jakarta.inject.Inject;
import jakarta.ws.rs.POST;
import jakarta.ws.rs.Path;
import jakarta.ws.rs.core.Response;
import org.jboss.resteasy.reactive.server.Cancellable;

@Path("/orders")
public class PaymentResource {

    @Inject
    UniLocks locks;

    @Inject
    Bank bank;

    @Inject
    Customer customer;

    // snippet: quarkus-endpoint
    @POST
    @Path("/{order}/payment")
    @Cancellable(false)
    public Uni<Response> pay(String order) {
        String payer = customer.name(); // request-scoped
        return answer(locks.withLock("order:" + order, () -> chargeOnce(order, payer)));
    }

    Uni<Payment> chargeOnce(String order, String payer) {
        return Panache.withTransaction(() -> Payment.<Payment>findById(order)
                .onItem().ifNull().switchTo(() -> bank.charge(order)
                        .chain(receipt -> new Payment(order, payer, receipt).persist())));
    }

    static Uni<Response> answer(Uni<Payment> lockedCall) {
        return lockedCall.map(payment -> Response.ok(payment.receipt).build())
                .onFailure(busy()).recoverWithItem(() -> Response.status(409).header("Retry-After", 1).build())
                .onFailure(unavailable()).recoverWithItem(() -> Response.status(503).header("Retry-After", 2).build())
                .onFailure(LockLostException.class)
                .recoverWithItem(() -> Response.serverError().entity("The payment may have been made").build());
    }
    // end
}
