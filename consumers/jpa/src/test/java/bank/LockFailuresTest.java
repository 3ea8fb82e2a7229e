package bank;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.mockito.Mockito.doAnswer;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.verifyNoInteractions;
import static org.mockito.Mockito.when;

import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.BlockingLocks;
import io.redislock.test.InMemoryLocks;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.springframework.test.web.servlet.assertj.MockMvcTester;
import org.springframework.test.web.servlet.assertj.MvcTestResult;

/** What the handler and the job do with each failure of a lock. */
class LockFailuresTest {

    private static final String KEY = "account:7";

    private final InMemoryLocks locks = new InMemoryLocks(LockOptions.defaults().noWait());
    private final BlockingLocks blocking = BlockingLocks.of(locks);
    private final Accounts accounts = mock(Accounts.class);
    private final InterestJob job = new InterestJob(blocking, accounts);

    @AfterEach
    void closeLocks() {
        locks.close().block();
    }

    @Test
    void busyLockIsA409WithoutTheKey() {
        locks.makeBusy(KEY);

        assertThat(deposit()).hasStatus(409).bodyText().contains("Conflict").doesNotContain(KEY);
        verifyNoInteractions(accounts);
    }

    @Test
    void unavailableLockIsA503WithoutTheKey() {
        locks.makeUnavailable();

        assertThat(deposit()).hasStatus(503).bodyText().contains("Service Unavailable").doesNotContain(KEY);
        verifyNoInteractions(accounts);
    }

    @Test
    void lostLockInvitesNoRetry() {
        when(accounts.deposit(7, 5)).then(call -> {
            locks.lose(KEY);
            return 5L;
        });

        assertThat(deposit()).hasStatus(500).bodyText().doesNotContain(KEY);
    }

    @Test
    void busyLockInsideTheWorkInvitesNoRetry() {
        locks.makeBusy("inner");
        when(accounts.deposit(7, 5)).then(call -> blocking.withLock("inner", lock -> 5L));

        assertThat(deposit()).hasStatus(500).bodyText().doesNotContain("inner");
    }

    @Test
    void jobReportsAnOutage() {
        locks.makeUnavailable();

        assertThatThrownBy(job::addInterest).isInstanceOf(LockUnavailableException.class);
    }

    @Test
    void jobReportsABusyLockInsideItsWork() {
        locks.makeBusy("inner");
        doAnswer(call -> blocking.withLock("inner", lock -> null)).when(accounts).addInterest();

        assertThatThrownBy(job::addInterest).isInstanceOf(LockNotAcquiredException.class);
    }

    private MvcTestResult deposit() {
        return MockMvcTester.of(new DepositController(blocking, accounts)).post().uri("/accounts/7/deposits/5")
                .exchange();
    }
}
