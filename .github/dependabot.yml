version: 2
updates:
  - package-ecosystem: maven
    directory: "/"
    schedule:
      interval: monthly
    groups: # a dependency joins the first group that matches
      runtime:
        patterns: ["io.lettuce:*", "io.netty:*", "io.projectreactor:*"]
      tools:
        patterns: ["*"]
    ignore:
      # The starter is compiled on the oldest Spring Boot that it supports.
      - dependency-name: "org.springframework.boot:*"
        update-types: ["version-update:semver-major", "version-update:semver-minor"]
      # The starter's tests need the last Redisson for that Spring Boot.
      - dependency-name: "org.redisson:redisson-spring-boot-starter"
      # The extensions are compiled against the oldest Kotlin and coroutines, by the last compiler that can target them.
      - dependency-name: "org.jetbrains.kotlin:*"
      - dependency-name: "org.jetbrains.kotlinx:*"
      # Later versions of these two do not run on JDK 17.
      - dependency-name: "com.puppycrawl.tools:checkstyle"
      - dependency-name: "com.google.errorprone:error_prone_core"
      # Its version decides which Redis the tests get, and they check for the one in redislock.redis.version.
      - dependency-name: "org.signal:embedded-redis"
      # r2dbc-h2 calls the internals of the H2 that it was built with.
      - dependency-name: "com.h2database:h2"
      # The oldest Spring Boot brings JUnit 5.
      - dependency-name: "org.junit:junit-bom"
        update-types: ["version-update:semver-major"]
  - package-ecosystem: maven
    directory: "/consumers"
    schedule:
      interval: monthly
    groups:
      consumers:
        patterns: ["*"]
    ignore:
      # Two of the applications stay on the oldest supported Spring Boot.
      - dependency-name: "org.springframework.boot:*"
        update-types: ["version-update:semver-major", "version-update:semver-minor"]
      # Lettuce 7 needs Netty 4.2, and Quarkus has 4.1.
      - dependency-name: "io.lettuce:lettuce-core"
      # The manual's recipe names this line of Quarkus.
      - dependency-name: "io.quarkus*"
        update-types: ["version-update:semver-major", "version-update:semver-minor"]
      # These are built from this repository.
      - dependency-name: "io.redislock:*"
  - package-ecosystem: github-actions
    directory: "/"
    schedule:
      interval: monthly
