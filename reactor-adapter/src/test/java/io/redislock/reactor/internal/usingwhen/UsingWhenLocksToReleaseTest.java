package io.redislock.reactor.internal.usingwhen;

import org.junit.jupiter.api.Test;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.util.context.Context;

import static org.assertj.core.api.Assertions.assertThat;

class UsingWhenLocksToReleaseTest {

    @Test
    void attachmentIsDisposedOnWhicheverSideOfTheEndItArrives() {
        UsingWhenLocksToRelease locksToRelease = new UsingWhenLocksToRelease(Context.empty(), refusal -> { });
        Disposable early = Disposables.single();
        Disposable late = Disposables.single();

        locksToRelease.disposeAfterRelease(early);
        assertThat(early.isDisposed()).isFalse();
        locksToRelease.endAndReleaseAll(null).block();
        locksToRelease.disposeAfterRelease(late);

        assertThat(early.isDisposed()).isTrue();
        assertThat(late.isDisposed()).isTrue();
    }
}
