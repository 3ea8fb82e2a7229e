package io.redislock.reactor

import io.redislock.reactor.support.LocksFixture
import java.io.File
import kotlinx.coroutines.flow.flowOf
import kotlinx.coroutines.flow.toList
import net.bytebuddy.jar.asm.ClassReader
import net.bytebuddy.jar.asm.ClassVisitor
import net.bytebuddy.jar.asm.ClassWriter
import net.bytebuddy.jar.asm.MethodVisitor
import net.bytebuddy.jar.asm.Opcodes
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.DynamicTest
import org.junit.jupiter.api.DynamicTest.dynamicTest
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.TestFactory
import org.junit.jupiter.api.extension.RegisterExtension

/** The extensions on a version of kotlinx-coroutines that lacks one of the methods that they call. */
@Tag("slow")
@Tag("versions")
internal class CoroutineLinkageTest {

    @TestFactory
    fun callEndsAndLeavesNoKeyWhicheverMethodIsMissing(): List<DynamicTest> =
        Lacking(null).called.map { method ->
            dynamicTest(method) {
                val key = FIXTURE.freshKey()

                failureWithout(method, key)?.let { assertThat(it).isInstanceOf(NoSuchMethodError::class.java) }

                awaitUntil("the key is released") { !FIXTURE.exists(key) }
            }
        }

    @Test
    fun missingMethodFailsTheCall() {
        assertThat(failureWithout(null, FIXTURE.freshKey())).isNull()
        assertThat(failureWithout("complete", FIXTURE.freshKey())).isInstanceOf(NoSuchMethodError::class.java)
    }

    private fun failureWithout(method: String?, key: String): Throwable? {
        val program = Lacking(method).loadClass(Calls::class.java.name).getConstructor().newInstance() as Program
        return runCatching { coroutineTest { program.run(FIXTURE.locks(), key) } }.exceptionOrNull()
    }

    interface Program {
        suspend fun run(locks: ReactiveRedisLocks, key: String)
    }

    class Calls : Program {
        override suspend fun run(locks: ReactiveRedisLocks, key: String) {
            locks.withLockAndAwait(key) { it.extendAndAwait(locks.defaults().expiry()) }
            locks.withLockAndAwait(key, locks.defaults().finishOnCancel()) { 1 }
            locks.withLockAsFlow(key) { flowOf(1) }.toList()
            locks.acquireAndAwait(key)?.releaseAndAwait()
        }
    }

    /** Has its own copy of the extensions and of [Calls], in which calls of the [missing] method do not link. */
    private class Lacking(private val missing: String?) : ClassLoader(Calls::class.java.classLoader) {

        val called = sortedSetOf<String>()
        private val copies =
            classes("classes").filter { "Lkotlin/Metadata;" in it.readText() }.associate { entry(it, ::broken) } +
                classes("test-classes").filter { "LinkageTest\$Calls" in it.name }.associate { entry(it) { b -> b } }

        override fun loadClass(name: String, resolve: Boolean): Class<*> {
            val bytes = copies[name] ?: return super.loadClass(name, resolve)
            return synchronized(this) { findLoadedClass(name) ?: defineClass(name, bytes, 0, bytes.size) }
        }

        private fun classes(folder: String) =
            File("target/$folder/io/redislock/reactor").listFiles().orEmpty().filter { it.extension == "class" }

        private fun entry(file: File, change: (ByteArray) -> ByteArray) =
            "io.redislock.reactor.${file.nameWithoutExtension}" to change(file.readBytes())

        private fun broken(bytes: ByteArray): ByteArray {
            val writer = ClassWriter(0)
            val visitor = object : ClassVisitor(Opcodes.ASM9, writer) {
                override fun visitMethod(access: Int, name: String, type: String, sign: String?, ex: Array<String>?) =
                    Renaming(super.visitMethod(access, name, type, sign, ex))
            }
            ClassReader(bytes).accept(visitor, 0)
            return writer.toByteArray()
        }

        private inner class Renaming(next: MethodVisitor) : MethodVisitor(Opcodes.ASM9, next) {
            override fun visitMethodInsn(opcode: Int, owner: String, name: String, type: String, isInterface: Boolean) {
                val ofCoroutines = owner.startsWith("kotlinx/") && name != "<init>"
                if (ofCoroutines) {
                    called.add(name)
                }
                val linked = if (ofCoroutines && name == missing) "missing" else name
                super.visitMethodInsn(opcode, owner, linked, type, isInterface)
            }
        }
    }

    companion object {
        @JvmField
        @RegisterExtension
        val FIXTURE: LocksFixture = LocksFixture.onTheSharedServer()
    }
}
