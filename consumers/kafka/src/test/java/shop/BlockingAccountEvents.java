package shop;

import io.redislock.reactor.BlockingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import java.time.Duration;
import org.apache.kafka.clients.consumer.ConsumerRecord;

/** The recipe for work that blocks. It inherits the listener's annotation and its error handler. */
class BlockingAccountEvents extends AccountEvents {

    private final BlockingLocks blocking;
    private final Accounts accounts;

    BlockingAccountEvents(ReactiveRedisLocks locks, Accounts accounts) {
        super(locks, accounts);
        this.blocking = BlockingLocks.of(locks);
        this.accounts = accounts;
    }

    @Override
    void onEvent(ConsumerRecord<String, String> record) {
        String id = record.key();
        var options = blocking.defaults().name("account-events").finishOnCancel().autoRenew(Duration.ofMinutes(2));
        blocking.runWithLock("account:" + id, options, lock -> accounts.apply(id, record.value()).block());
    }
}
