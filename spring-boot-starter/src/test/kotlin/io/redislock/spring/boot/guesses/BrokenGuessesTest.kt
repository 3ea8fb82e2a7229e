package io.redislock.spring.boot.guesses

import io.redislock.testsupport.RedisServer
import java.io.File
import java.util.zip.ZipEntry
import java.util.zip.ZipFile
import java.util.zip.ZipOutputStream
import kotlin.text.Charsets.ISO_8859_1
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.BeforeAll
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.TestInstance
import org.junit.jupiter.api.io.TempDir

/** Runs applications on copies of the libraries in which the internals that the locks rely on have other names. */
@Tag("slow")
@Tag("versions")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
internal class BrokenGuessesTest {
    /** Each new name is as long as the old one, so that the class files stay valid. */
    private val renamings =
        mapOf(
            "spring-context" to mapOf("ScheduledAnnotationReactiveSupport" to "ScheduledAnnotationReactiveHelpers"),
            "spring-tx" to mapOf("TransactionalOperatorImpl" to "TransactionalOperatorBase"),
            "reactor-core" to mapOf("ResourceSubscriber" to "ResourceSubscribed", "SinkDisposable" to "SinkDisposings"),
            "reactor-netty-core" to mapOf("inboundError" to "inboundFault"),
        )
    private val classPath = System.getProperty("java.class.path").split(File.pathSeparator).map(::File)
    private lateinit var outputs: Map<String, String>

    @BeforeAll
    fun runApplications(
        @TempDir folder: File,
    ) {
        val renamed = classPath.map { jar -> renamings[libraryOf(jar)]?.let { copy(jar, it, folder) } ?: jar }
        val process =
            ProcessBuilder(
                System.getProperty("java.home") + "/bin/java",
                "-XX:TieredStopAtLevel=1",
                "-cp",
                renamed.joinToString(File.pathSeparator),
                GuessingApplications::class.java.name,
                RedisServer.shared().uri(),
            ).redirectErrorStream(true).start()
        try {
            val output = process.inputReader().readText()
            outputs = output.split("== ").associate { it.lines().first() to it }
            assertThat(process.waitFor()).describedAs(output).isZero()
        } finally {
            process.destroyForcibly()
        }
    }

    @Test
    fun usingWhenIsReportedOnceAndUnusedLibrariesAreNot() {
        assertThat(outputs["nothing"]).contains("started").containsOnlyOnce("The locks cannot")
        assertLogged("nothing", "recognize Reactor's usingWhen")
    }

    @Test
    fun unknownSchedulerStopsOnlyAnApplicationWithALockedJob() {
        assertRefused("job", "recognize Spring's scheduler")
        assertLogged("scheduler", "recognize Spring's scheduler")
    }

    @Test
    fun unreachableBodyStopsOnlyAServerThatTakesLocks() {
        assertRefused("server and method", "reach a request's body")
        assertRefused("server and locks", "reach a request's body")
        assertLogged("server", "reach a request's body")
    }

    @Test
    fun unreachableCoroutineStopsOnlyAnApplicationThatUsesTheOperatorInKotlin() {
        assertRefused("operator in Kotlin", "find the coroutine")
        assertLogged("operator", "find the coroutine")
    }

    @Test
    fun renamedOperatorIsStillWrapped() {
        assertThat(outputs["operator"]).contains("LockHoldingTransactionalOperator")
    }

    @Test
    fun messagesNameNoOlderVersionThanTheOneUnderTest() {
        mapOf(
            "Spring Framework" to "spring-context",
            "Reactor" to "reactor-core",
            "Reactor Netty" to "reactor-netty-core",
            "kotlinx.coroutines" to "kotlinx-coroutines-reactor",
        ).forEach { (library, artifact) ->
            val tested = versionIn(classPath.first { libraryOf(it) == artifact }.name)
            val named = Regex("$library \\d[\\d.]+").findAll(outputs.values.joinToString()).map { versionIn(it.value) }
            assertThat(named.toList()).describedAs(library).isNotEmpty().allMatch { it >= tested }
        }
    }

    private fun assertRefused(
        application: String,
        loss: String,
    ) {
        assertThat(outputs[application]).containsPattern("refused: The locks cannot $loss.* tested up to ")
    }

    private fun assertLogged(
        application: String,
        loss: String,
    ) {
        assertThat(outputs[application]).contains("started").containsPattern("ERROR .*$loss.* tested up to ")
    }

    private fun libraryOf(jar: File) = jar.name.replace(Regex("-\\d.*"), "")

    private fun versionIn(text: String): KotlinVersion {
        val (major, minor, patch) = checkNotNull(Regex("(\\d+)\\.(\\d+)\\.(\\d+)").find(text)).destructured
        return KotlinVersion(major.toInt(), minor.toInt(), patch.toInt())
    }

    private fun copy(
        jar: File,
        names: Map<String, String>,
        folder: File,
    ): File {
        fun rename(text: String) = names.entries.fold(text) { renamed, (old, new) -> renamed.replace(old, new) }
        val copy = File(folder, jar.name)
        ZipFile(jar).use { source ->
            ZipOutputStream(copy.outputStream().buffered()).use { target ->
                for (entry in source.entries()) {
                    target.putNextEntry(ZipEntry(rename(entry.name)))
                    val content = String(source.getInputStream(entry).readAllBytes(), ISO_8859_1)
                    target.write(rename(content).toByteArray(ISO_8859_1))
                }
            }
        }
        return copy
    }
}
