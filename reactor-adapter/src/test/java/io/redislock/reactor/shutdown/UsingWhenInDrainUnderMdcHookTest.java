package io.redislock.reactor.shutdown;

import io.redislock.testsupport.MdcHook;
import org.junit.jupiter.api.AutoClose;

class UsingWhenInDrainUnderMdcHookTest extends UsingWhenInDrainTest {

    @AutoClose
    final MdcHook hook = new MdcHook();
}
