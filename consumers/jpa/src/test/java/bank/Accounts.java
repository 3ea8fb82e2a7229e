package bank;

import jakarta.persistence.EntityManager;
import java.util.concurrent.Callable;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;

@Service
@Transactional
class Accounts {

    private final EntityManager entities;

    Accounts(EntityManager entities) {
        this.entities = entities;
    }

    public Account find(long id) {
        return entities.find(Account.class, id);
    }

    public Account findLazily(long id) {
        return entities.getReference(Account.class, id);
    }

    public long deposit(long id, long amount) {
        return find(id).add(amount);
    }

    public long depositAndCall(long id, long amount, Callable<?> service) throws Exception {
        long balance = deposit(id, amount);
        service.call();
        return balance;
    }

    public long depositTo(Account account, long amount) {
        return account.add(amount);
    }

    public void addInterest() {
        entities.createQuery("update Account set balance = balance + 1").executeUpdate();
    }
}
