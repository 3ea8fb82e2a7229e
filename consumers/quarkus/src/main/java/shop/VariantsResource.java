package shop;

import static shop.PaymentResource.answer;

import io.quarkus.hibernate.reactive.panache.Panache;
import io.quarkus.hibernate.reactive.panache.common.WithSession;
import io.smallrye.mutiny.Uni;
import jakarta.inject.Inject;
import jakarta.ws.rs.GET;
import jakarta.ws.rs.POST;
import jakarta.ws.rs.Path;
import jakarta.ws.rs.core.Response;
import org.jboss.resteasy.reactive.server.Cancellable;

/** Other ways in which an application would call the recipe's helper. */
@Path("/orders")
@Cancellable(false)
public class VariantsResource {

    @Inject
    UniLocks locks;

    @Inject
    PaymentResource payments;

    @Inject
    Bank bank;

    @Inject
    Customer customer;

    @GET
    @Path("/count")
    public Uni<Long> count() {
        return Payment.count();
    }

    @POST
    @Path("/{order}/with-session")
    @WithSession
    public Uni<Response> withSession(String order) {
        return payments.pay(order);
    }

    @POST
    @Path("/{order}/then-query")
    public Uni<Response> thenQuery(String order) {
        return payments.pay(order).call(() -> Payment.count());
    }

    @POST
    @Path("/{order}/cancellable")
    @Cancellable
    public Uni<Response> cancellable(String order) {
        return payments.pay(order);
    }

    /** Writes its row before it calls the bank, so that a loss has something to roll back. */
    @POST
    @Path("/{order}/write-first")
    public Uni<Response> writeFirst(String order) {
        Payment payment = new Payment(order, customer.name(), "pending");
        return answer(locks.withLock("order:" + order, () -> Panache.withTransaction(
                () -> payment.<Payment>persistAndFlush().call(() -> bank.charge(order)))));
    }

    @POST
    @Path("/{order}/write-first-with-session")
    @WithSession
    public Uni<Response> writeFirstWithSession(String order) {
        return writeFirst(order);
    }

    @POST
    @Path("/{order}/nested")
    public Uni<Response> nested(String order) {
        String payer = customer.name();
        return answer(locks.withLock("order:" + order, () -> payments.chargeOnce(order, payer)
                .call(() -> locks.withLock("stock:" + order, () -> Uni.createFrom().voidItem()))));
    }
}
