package io.redislock.spring.boot.internal.locked;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.Method;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.springframework.util.ClassUtils;

/** The sources stand for a kotlin-reflect that does not know context parameters, and for the class file. */
class ParameterNamesTest {

    private static final Method DEPOSIT = ClassUtils.getMethod(Accounts.class, "deposit", Object.class, String.class);
    private static final Function<Method, String @Nullable []> WITHOUT_CONTEXT = method -> new String[] {"account"};

    interface Accounts {
        void deposit(Object caller, String account);
    }

    @Test
    void incompleteNamesGiveWayToCompleteOnes() {
        assertThat(ParameterNames.firstComplete(DEPOSIT,
                List.of(WITHOUT_CONTEXT, method -> new String[] {"caller", "account"})))
                .contains(List.of("caller", "account"));
    }

    @Test
    void incompleteNamesAreNeverPlacedByAGuess() {
        assertThat(ParameterNames.firstComplete(DEPOSIT, List.of(WITHOUT_CONTEXT, method -> null))).isEmpty();
    }
}
