package reports;

import static org.assertj.core.api.Assertions.assertThat;
import static org.springframework.test.web.servlet.request.MockMvcRequestBuilders.post;

import io.redislock.LockNotAcquiredException;
import io.redislock.test.InMemoryLocks;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.test.web.servlet.MockMvc;

abstract class SliceContract {

    @Test
    void controllerIsLocked(@Autowired InMemoryLocks locks, @Autowired MockMvc mvc) throws Exception {
        locks.makeBusy("report:2");

        assertThat(mvc.perform(post("/reports/1")).andReturn().getAsyncResult()).isEqualTo("report:1");
        assertThat(mvc.perform(post("/reports/2")).andReturn().getAsyncResult())
                .isInstanceOf(LockNotAcquiredException.class);
    }
}
