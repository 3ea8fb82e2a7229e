package io.redislock.spring.boot.transactions

import io.redislock.testsupport.MdcHook
import org.junit.jupiter.api.AutoClose

internal class OperatorCoroutinesUnderMdcHookTest : OperatorCoroutinesTest() {
    @AutoClose
    val hook = MdcHook()
}
