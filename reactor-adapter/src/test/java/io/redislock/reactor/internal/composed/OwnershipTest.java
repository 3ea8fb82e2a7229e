package io.redislock.reactor.internal.composed;

import org.junit.jupiter.api.Test;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.util.context.Context;

import static org.assertj.core.api.Assertions.assertThat;

class OwnershipTest {

    @Test
    void attachmentIsDisposedOnWhicheverSideOfTheEndItArrives() {
        Ownership ownership = new Ownership(Context.empty(), refusal -> { });
        Disposable early = Disposables.single();
        Disposable late = Disposables.single();

        ownership.attach(early);
        assertThat(early.isDisposed()).isFalse();
        ownership.end(null).block();
        ownership.attach(late);

        assertThat(early.isDisposed()).isTrue();
        assertThat(late.isDisposed()).isTrue();
    }
}
