// A Spring Boot service that knows only the published artifacts. .ci/run stages them, then runs its tests.
plugins {
    kotlin("jvm") version "2.4.21"
    kotlin("plugin.spring") version "2.4.21"
}

repositories {
    exclusiveContent {
        forRepository { maven(uri("../../target/repository")) }
        filter { includeGroup("io.redislock") }
    }
    mavenCentral()
}

// snippet: gradle
dependencies {
    implementation(platform("io.redislock:reactive-redis-lock-bom:0.1.0-SNAPSHOT"))
    implementation("io.redislock:reactive-redis-lock-spring-boot-starter")
    testImplementation("io.redislock:reactive-redis-lock-test")
}
// end

// snippet: gradle-kotlin
dependencies {
    implementation("io.redislock:reactive-redis-lock-reactor:0.1.0-SNAPSHOT")
    implementation("org.jetbrains.kotlinx:kotlinx-coroutines-reactor:1.11.0")
}
// end

dependencies {
    implementation(platform("org.springframework.boot:spring-boot-dependencies:4.2.1"))
    implementation("org.springframework.boot:spring-boot-starter-actuator")
    implementation("org.springframework.boot:spring-boot-starter-data-r2dbc")
    implementation("org.springframework.boot:spring-boot-starter-webflux")
    implementation(kotlin("reflect"))
    runtimeOnly("io.r2dbc:r2dbc-h2")
    testImplementation("org.springframework.boot:spring-boot-starter-webflux-test")
    testImplementation("org.signal:embedded-redis:0.9.1")
    testRuntimeOnly("org.junit.platform:junit-platform-launcher")
}

apply(from = "versions.gradle.kts")

tasks.test {
    useJUnitPlatform()
    jvmArgs("-XX:TieredStopAtLevel=1")
    testLogging {
        events("passed", "failed")
        setExceptionFormat("full")
    }
}
