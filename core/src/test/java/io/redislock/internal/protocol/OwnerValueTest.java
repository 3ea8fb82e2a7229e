package io.redislock.internal.protocol;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatNullPointerException;

class OwnerValueTest {

    @ParameterizedTest
    @ValueSource(strings = {"host-1", " ", "\0", "größe", "锁", "\uD83D\uDD12"})
    void anyTextWithAnEncodingIsAnOwner(String value) {
        assertThat(WireText.requireValue("value", value)).isSameAs(value);
    }

    @Test
    void valueHasNoBoundOfOurs() {
        String value = "v".repeat(LockKey.MAX_BYTES + 1);

        assertThat(WireText.requireValue("value", value)).isSameAs(value);
    }

    @Test
    void nullIsRefusedByName() {
        assertThatNullPointerException().isThrownBy(() -> WireText.requireValue("value", null)).withMessage("value");
    }

    @Test
    void emptyValueIsRefused() {
        assertThatIllegalArgumentException().isThrownBy(() -> WireText.requireValue("value", ""))
                .withMessage("value must not be empty: \"\"");
    }

    /** Both would be sent as "?", and two owners would be one. */
    @ParameterizedTest
    @ValueSource(strings = {"\uD83D", "\uDD12", "host\uD83D", "\uDD12host", "a\uD83Db"})
    void unpairedSurrogateIsRefused(String value) {
        assertThatIllegalArgumentException().isThrownBy(() -> WireText.requireValue("value", value))
                .withMessageStartingWith("value has an unpaired surrogate at index ");
    }
}
