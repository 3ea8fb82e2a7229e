package io.redislock.reactor.threads;

import io.redislock.testsupport.MdcHook;
import org.junit.jupiter.api.AutoClose;

class CallerLookupUnderMdcHookTest extends CallerLookupTest {

    @AutoClose
    final MdcHook hook = new MdcHook();
}
