package bank;

import io.redislock.reactor.BlockingLocks;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.EnableAsync;
import org.springframework.stereotype.Component;
import org.springframework.transaction.event.TransactionalEventListener;

/** A listener that locks and writes after its publisher's commit. */
@Component
@EnableAsync
class Bonuses {

    record Earned(long account) {
    }

    private final BlockingLocks blocking;
    private final Accounts accounts;

    Bonuses(BlockingLocks blocking, Accounts accounts) {
        this.blocking = blocking;
        this.accounts = accounts;
    }

    @Async
    @TransactionalEventListener
    public void pay(Earned bonus) {
        blocking.withLock("account:" + bonus.account(), lock -> accounts.deposit(bonus.account(), 1));
    }
}
