// Checks the versions that Gradle resolves for applications that add the locks. It downloads only metadata.
import org.w3c.dom.Element
import javax.xml.parsers.DocumentBuilderFactory

val bom = dependencies.platform("io.redislock:reactive-redis-lock-bom:0.1.0-SNAPSHOT")
val starter = "io.redislock:reactive-redis-lock-spring-boot-starter"
val adapter = "io.redislock:reactive-redis-lock-reactor"
val testLocks = "io.redislock:reactive-redis-lock-test"

fun resolve(classpath: String, declared: List<Any>): Set<String> {
    val configuration = configurations.detachedConfiguration(*declared.map(dependencies::create).toTypedArray())
    configuration.attributes.addAllLater(configurations[classpath].attributes)
    return configuration.incoming.resolutionResult.allDependencies.map {
        if (it is UnresolvedDependencyResult) throw it.failure
        // Gradle would fetch each new release's metadata, which fails a build that verifies its dependencies.
        check(it.from.moduleVersion?.group != bom.group || ",)" !in it.requested.displayName) { "Open range: $it" }
        (it as ResolvedDependencyResult).selected.moduleVersion.toString()
    }.toSortedSet()
}

fun differences(case: String, expected: Set<String>, actual: Set<String>): List<String> =
    (expected - actual).map { module ->
        "$case: $module became ${actual.find { it.substringBeforeLast(':') == module.substringBeforeLast(':') }}"
    }

fun changesOnBoot(boot: String, classpath: String, starters: List<String>): List<String> {
    val test = classpath.startsWith("test")
    val application = listOf(dependencies.platform("org.springframework.boot:spring-boot-dependencies:$boot")) +
        (if (test) starters + "test" else starters).map { "org.springframework.boot:spring-boot-starter-$it" }
    // What the locks bring along must have Spring Boot's version too.
    val brought = listOfNotNull("io.lettuce:lettuce-core", "io.projectreactor:reactor-test".takeIf { test })
    val expected = resolve(classpath, application) + resolve(classpath, application + brought)
    return listOf(starter, adapter).flatMap { locks ->
        val actual = resolve(classpath, listOfNotNull(bom, locks, testLocks.takeIf { test }) + application)
        differences("Boot $boot $starters with $locks, $classpath", expected, actual)
    }
}

fun Element.text(tag: String): String? = getElementsByTagName(tag).item(0)?.textContent

fun requiredByPom(artifact: String): Set<String> {
    val pom = configurations.detachedConfiguration(dependencies.create("$artifact:${bom.version}@pom")).singleFile
    val document = DocumentBuilderFactory.newInstance().newDocumentBuilder().parse(pom)
    check(document.documentElement.hasAttribute("xmlns")) { "The POM of $artifact has no namespace" }
    val entries = document.getElementsByTagName("dependency")
    return List(entries.length) { entries.item(it) as Element }
        .filter { it.text("scope") != "provided" && it.text("optional") != "true" }
        .map { "${it.text("groupId")}:${it.text("artifactId")}:${it.text("version")}" }
        .toSet()
}

tasks.register("compareVersions") {
    doLast {
        val changes = mutableListOf<String>()
        // The first supported release of each line has its lowest versions.
        for (boot in listOf("3.5.1", "4.0.0")) {
            for (classpath in listOf("compile", "runtime", "testCompile", "testRuntime").map { "${it}Classpath" }) {
                changes += changesOnBoot(boot, classpath, listOf("web"))
                changes += changesOnBoot(boot, classpath, listOf("webflux", "data-redis"))
            }
        }
        for (artifact in listOf(adapter, testLocks)) {
            val actual = resolve("runtimeClasspath", listOf(bom, artifact))
            changes += differences("$artifact without Boot, against its POM", requiredByPom(artifact), actual)
        }
        check(changes.isEmpty()) { changes.joinToString("\n", "${changes.size} versions changed:\n") }
    }
}
