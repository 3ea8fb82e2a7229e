package shop;

import io.quarkus.hibernate.reactive.panache.PanacheEntityBase;
import jakarta.persistence.Entity;
import jakarta.persistence.Id;

@Entity
public class Payment extends PanacheEntityBase {

    @Id
    public String id;
    public String payer;
    public String receipt;

    Payment() {
    }

    Payment(String order, String payer, String receipt) {
        this.id = order;
        this.payer = payer;
        this.receipt = receipt;
    }
}
