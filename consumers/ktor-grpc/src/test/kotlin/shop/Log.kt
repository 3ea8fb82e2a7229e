package shop

import java.io.ByteArrayOutputStream
import java.io.PrintStream

/** Returns what is logged during the block. `slf4j-simple` looks up `System.err` for each line. */
inline fun logOf(block: () -> Unit): String {
    val original = System.err
    val log = ByteArrayOutputStream()
    System.setErr(PrintStream(log, true))
    try {
        block()
    } finally {
        System.setErr(original)
        original.print(log)
    }
    return log.toString()
}
