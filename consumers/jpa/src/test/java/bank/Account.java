package bank;

import jakarta.persistence.Entity;
import jakarta.persistence.Id;

@Entity
class Account {

    @Id
    private long id;
    private long balance;

    long balance() {
        return balance;
    }

    long add(long amount) {
        balance += amount;
        return balance;
    }
}
