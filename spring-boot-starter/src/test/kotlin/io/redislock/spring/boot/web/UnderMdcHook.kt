package io.redislock.spring.boot.web

import io.redislock.testsupport.MdcHook
import org.junit.jupiter.api.AutoClose

internal class CancelAfterResponseUnderMdcHookTest : CancelAfterResponseTest() {
    @AutoClose
    val hook = MdcHook()
}

internal class CutOffBodyUnderMdcHookTest : CutOffBodyTest() {
    @AutoClose
    val hook = MdcHook()
}

internal class DisconnectUnderMdcHookTest : DisconnectTest() {
    @AutoClose
    val hook = MdcHook()
}

internal class DroppedBodyUnderMdcHookTest : DroppedBodyTest() {
    @AutoClose
    val hook = MdcHook()
}

internal class PooledBuffersUnderMdcHookTest : PooledBuffersTest() {
    @AutoClose
    val hook = MdcHook()
}
