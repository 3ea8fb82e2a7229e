package io.redislock.spring.boot.internal.transaction.kept;

import static org.assertj.core.api.Assertions.assertThat;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.spy;
import static org.mockito.Mockito.verifyNoInteractions;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;

class CommitVetoInstallerTest {

    private final CommitVetoInstaller installer = new CommitVetoInstaller();
    private final DataSourceTransactionManager manager = new DataSourceTransactionManager();

    @Test
    void anOrdinaryManagerDoesNotStartAMockingLibrary() {
        List<String> loaded = new ArrayList<>();
        ClassLoader usual = Thread.currentThread().getContextClassLoader();
        Thread.currentThread().setContextClassLoader(new ClassLoader(usual) {
            @Override
            public Class<?> loadClass(String name) throws ClassNotFoundException {
                loaded.add(name);
                return super.loadClass(name);
            }
        });
        try {
            installer.postProcessBeforeInitialization(manager, "manager");
        } finally {
            Thread.currentThread().setContextClassLoader(usual);
        }

        assertThat(loaded).noneMatch(name -> name.contains("mock"));
        assertThat(manager.getTransactionExecutionListeners()).containsExactly(LostLockCommitVeto.INSTANCE);
    }

    @Test
    void aMockSeesNoCall() {
        DataSourceTransactionManager mock = mock(DataSourceTransactionManager.class);

        installer.postProcessAfterInitialization(mock, "manager");

        verifyNoInteractions(mock);
    }

    @Test
    void aSpySeesNoCallAndKeepsTheVeto() {
        installer.postProcessBeforeInitialization(manager, "manager");
        DataSourceTransactionManager spy = spy(manager);

        installer.postProcessAfterInitialization(spy, "manager");

        verifyNoInteractions(spy);
        assertThat(spy.getTransactionExecutionListeners()).containsExactly(LostLockCommitVeto.INSTANCE);
    }
}
