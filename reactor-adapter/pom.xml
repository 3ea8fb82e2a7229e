<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <!-- do_not_remove: published-with-gradle-metadata -->
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.redislock</groupId>
    <artifactId>reactive-redis-lock-parent</artifactId>
    <version>0.1.0-SNAPSHOT</version>
  </parent>

  <artifactId>reactive-redis-lock-reactor</artifactId>
  <name>reactive-redis-lock reactor-adapter</name>
  <description>Reactive, non-blocking distributed locks over Redis on Project Reactor and Lettuce</description>

  <properties>
    <!-- BlockHound rewrites JDK methods; without this flag the forked JVM dies at start on JDK 13 and later. -->
    <redislock.argLine>-XX:+AllowRedefinitionToAddDeleteMethods -XX:+EnableDynamicAgentLoading</redislock.argLine>
    <!-- Most of these tests wait most of the time. Each JVM has a Redis of its own. -->
    <forkCount>4</forkCount>
    <!-- Lets the longest, SimulationTest, begin early. -->
    <surefire.runOrder>reversealphabetical</surefire.runOrder>
    <!-- Kotlin 1.9, which Spring Boot 3.5 brings, reads the metadata of one later version at most. -->
    <kotlin.compiler.languageVersion>2.0</kotlin.compiler.languageVersion>
    <kotlin.compiler.apiVersion>1.9</kotlin.compiler.apiVersion>
  </properties>

  <!-- Gradle reads the required ones from the module metadata, whose source is src/main/gradle/module.json. -->
  <dependencies>
    <dependency>
      <groupId>io.redislock</groupId>
      <artifactId>reactive-redis-lock-core</artifactId>
      <version>${project.version}</version>
    </dependency>
    <dependency>
      <groupId>io.projectreactor</groupId>
      <artifactId>reactor-core</artifactId>
    </dependency>
    <dependency>
      <groupId>io.lettuce</groupId>
      <artifactId>lettuce-core</artifactId>
      <version>${lettuce.version}</version>
    </dependency>
    <dependency>
      <!-- Only for those who use io.redislock.reactor.micrometer. -->
      <groupId>io.micrometer</groupId>
      <artifactId>micrometer-core</artifactId>
      <version>${micrometer.version}</version>
      <optional>true</optional>
    </dependency>
    <!--
      These three only for those who call the locks from Kotlin coroutines. The oldest, because code that is compiled
      against a later version may not link on them, even if its source would compile.
    -->
    <dependency>
      <groupId>org.jetbrains.kotlin</groupId>
      <artifactId>kotlin-stdlib</artifactId>
      <version>${kotlin-stdlib.oldest}</version>
      <optional>true</optional>
    </dependency>
    <dependency>
      <groupId>org.jetbrains.kotlinx</groupId>
      <artifactId>kotlinx-coroutines-core</artifactId>
      <version>${kotlinx-coroutines.oldest}</version>
      <optional>true</optional>
    </dependency>
    <dependency>
      <groupId>org.jetbrains.kotlinx</groupId>
      <artifactId>kotlinx-coroutines-reactor</artifactId>
      <version>${kotlinx-coroutines.oldest}</version>
      <optional>true</optional>
    </dependency>
    <dependency>
      <groupId>org.jspecify</groupId>
      <artifactId>jspecify</artifactId>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>com.google.errorprone</groupId>
      <artifactId>error_prone_annotations</artifactId>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>io.redislock</groupId>
      <artifactId>reactive-redis-lock-test-support</artifactId>
      <version>${project.version}</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.testcontainers</groupId>
      <artifactId>testcontainers</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>io.projectreactor</groupId>
      <artifactId>reactor-test</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <!-- Micrometer's key for the context is in a class that implements one of these interfaces. -->
      <groupId>io.micrometer</groupId>
      <artifactId>context-propagation</artifactId>
      <version>1.2.1</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <!-- This and the next for OpenTelemetryAgentTest, which starts a JVM with the agent. -->
      <groupId>io.opentelemetry.javaagent</groupId>
      <artifactId>opentelemetry-javaagent</artifactId>
      <version>2.34.0</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>io.opentelemetry</groupId>
      <artifactId>opentelemetry-api</artifactId>
      <version>1.66.0</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <!-- For AlertsTest. -->
      <groupId>io.micrometer</groupId>
      <artifactId>micrometer-registry-prometheus</artifactId>
      <version>${micrometer.version}</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <!-- For ServerCheck. -->
      <groupId>org.junit.platform</groupId>
      <artifactId>junit-platform-launcher</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <!-- Who may know whom: ArchitectureTest. -->
      <groupId>com.tngtech.archunit</groupId>
      <artifactId>archunit</artifactId>
      <version>1.5.1</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.jetbrains.lincheck</groupId>
      <artifactId>lincheck</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <!-- For RedisLockBlockHoundIntegration, which only BlockHound loads. -->
      <groupId>io.projectreactor.tools</groupId>
      <artifactId>blockhound</artifactId>
      <version>1.0.18.RELEASE</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-simple</artifactId>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <!-- The locks in memory are compiled among the tests here, because their module depends on this one. -->
        <groupId>org.codehaus.mojo</groupId>
        <artifactId>build-helper-maven-plugin</artifactId>
        <executions>
          <execution>
            <!-- For the published sources, and too late for the Kotlin compiler, which would meet them twice. -->
            <id>kotlin-sources</id>
            <phase>prepare-package</phase>
            <goals>
              <goal>add-source</goal>
            </goals>
            <configuration>
              <sources>
                <source>src/main/kotlin</source>
              </sources>
            </configuration>
          </execution>
          <execution>
            <phase>generate-test-sources</phase>
            <goals>
              <goal>add-test-source</goal>
            </goals>
            <configuration>
              <sources>
                <source>../test-locks/src/main/java</source>
              </sources>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>org.jetbrains.kotlin</groupId>
        <artifactId>kotlin-maven-plugin</artifactId>
        <!-- The last line of compilers that writes code for Kotlin 1.9. Unlike 1.9 itself, it runs on JDK 25. -->
        <version>2.3.21</version>
        <configuration>
          <args combine.children="append">
            <!-- That those two versions are deprecated. -->
            <arg>-Xsuppress-version-warnings</arg>
          </args>
        </configuration>
        <executions>
          <execution>
            <id>kotlin-compile</id>
            <configuration>
              <sourceDirs>
                <sourceDir>src/main/kotlin</sourceDir>
              </sourceDirs>
              <args combine.children="append">
                <arg>-Xexplicit-api=strict</arg>
              </args>
            </configuration>
          </execution>
          <execution>
            <id>kotlin-test-compile</id>
            <configuration>
              <sourceDirs>
                <sourceDir>src/test/kotlin</sourceDir>
              </sourceDirs>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <!-- The tests run on the newest Kotlin and coroutines, except in the profile "oldest". -->
        <artifactId>maven-surefire-plugin</artifactId>
        <configuration>
          <classpathDependencyExcludes>
            <exclude>org.jetbrains.kotlin:kotlin-stdlib</exclude>
            <exclude>org.jetbrains.kotlinx:kotlinx-coroutines-*</exclude>
          </classpathDependencyExcludes>
          <additionalClasspathDependencies>
            <dependency>
              <groupId>org.jetbrains.kotlin</groupId>
              <artifactId>kotlin-stdlib</artifactId>
              <version>${kotlin-stdlib.version}</version>
            </dependency>
            <dependency>
              <groupId>org.jetbrains.kotlinx</groupId>
              <artifactId>kotlinx-coroutines-reactor</artifactId>
              <version>${kotlinx-coroutines.version}</version>
              <exclusions>
                <exclusion>
                  <groupId>io.projectreactor</groupId>
                  <artifactId>reactor-core</artifactId>
                </exclusion>
                <exclusion>
                  <groupId>org.reactivestreams</groupId>
                  <artifactId>*</artifactId>
                </exclusion>
                <exclusion>
                  <groupId>org.jetbrains</groupId>
                  <artifactId>*</artifactId>
                </exclusion>
                <exclusion>
                  <groupId>org.jetbrains.kotlin</groupId>
                  <artifactId>*</artifactId>
                </exclusion>
              </exclusions>
            </dependency>
          </additionalClasspathDependencies>
        </configuration>
      </plugin>
      <plugin>
        <artifactId>maven-jar-plugin</artifactId>
        <configuration>
          <archive>
            <manifestEntries>
              <Automatic-Module-Name>io.redislock.reactor</Automatic-Module-Name>
            </manifestEntries>
          </archive>
        </configuration>
      </plugin>
    </plugins>
  </build>

  <profiles>
    <profile>
      <!-- The slow tests wait for so long that a further JVM is worth its warm-up. -->
      <id>slow-tests</id>
      <activation>
        <property>
          <name>redislock.excludedTests</name>
        </property>
      </activation>
      <properties>
        <forkCount>5</forkCount>
      </properties>
    </profile>
    <profile>
      <!-- The reference of the Kotlin API, as the folder "kotlin" of the Javadoc jar. -->
      <id>release</id>
      <build>
        <plugins>
          <plugin>
            <groupId>org.jetbrains.dokka</groupId>
            <artifactId>dokka-maven-plugin</artifactId>
            <version>2.2.0</version>
            <executions>
              <execution>
                <phase>prepare-package</phase>
                <goals>
                  <goal>dokka</goal>
                </goals>
                <configuration>
                  <sourceDirectories>
                    <dir>${project.basedir}/src/main/kotlin</dir>
                  </sourceDirectories>
                  <outputDir>${project.build.directory}/apidocs/kotlin</outputDir>
                  <!-- Otherwise the pages would depend on which other sites answer during the build. -->
                  <offlineMode>true</offlineMode>
                  <failOnWarning>true</failOnWarning>
                  <perPackageOptions>
                    <packageOptions>
                      <matchingRegex>.*\.internal(\..*)?</matchingRegex>
                      <suppress>true</suppress>
                    </packageOptions>
                  </perPackageOptions>
                </configuration>
              </execution>
            </executions>
          </plugin>
          <plugin>
            <artifactId>maven-javadoc-plugin</artifactId>
            <configuration>
              <bottom><![CDATA[<a href="{@docRoot}/kotlin/index.html">Kotlin extensions</a>]]></bottom>
            </configuration>
          </plugin>
        </plugins>
      </build>
    </profile>
    <profile>
      <id>check-server</id>
      <build>
        <plugins>
          <plugin>
            <groupId>org.codehaus.mojo</groupId>
            <artifactId>exec-maven-plugin</artifactId>
            <version>3.6.4</version>
            <executions>
              <execution>
                <phase>verify</phase>
                <goals>
                  <!-- In Maven's own JVM, which it ends: when "exec" fails, it prints a stack trace. -->
                  <goal>java</goal>
                </goals>
                <configuration>
                  <mainClass>io.redislock.reactor.topology.ServerCheck</mainClass>
                  <classpathScope>test</classpathScope>
                  <commandlineArgs>${redis}</commandlineArgs>
                </configuration>
              </execution>
            </executions>
          </plugin>
        </plugins>
      </build>
    </profile>
    <profile>
      <id>simulation</id>
      <build>
        <plugins>
          <plugin>
            <groupId>org.codehaus.mojo</groupId>
            <artifactId>exec-maven-plugin</artifactId>
            <version>3.6.4</version>
            <executions>
              <execution>
                <phase>verify</phase>
                <goals>
                  <goal>exec</goal>
                </goals>
                <configuration>
                  <executable>${java.home}/bin/java</executable>
                  <classpathScope>test</classpathScope>
                  <commandlineArgs>-XX:+UseSerialGC -cp %classpath io.redislock.simulation.Simulation
                    seed=${seed} seeds=${seeds} minutes=${minutes} "only=${only}" lines=${lines}
                  </commandlineArgs>
                </configuration>
              </execution>
            </executions>
          </plugin>
        </plugins>
      </build>
    </profile>
    <profile>
      <id>faults</id>
      <build>
        <plugins>
          <plugin>
            <groupId>org.codehaus.mojo</groupId>
            <artifactId>exec-maven-plugin</artifactId>
            <version>3.6.4</version>
            <executions>
              <execution>
                <phase>verify</phase>
                <goals>
                  <goal>exec</goal>
                </goals>
                <configuration>
                  <executable>${java.home}/bin/java</executable>
                  <classpathScope>test</classpathScope>
                  <!-- Lettuce would log each connection that a fault breaks. -->
                  <commandlineArgs>-Dorg.slf4j.simpleLogger.defaultLogLevel=off -cp %classpath
                    "-Dredislock.server=${redislock.server}" -Dredislock.tracking=${tracking}
                    io.redislock.faults.FaultRun ${minutes} ${topology} ${project.build.directory}/faults.html
                    "${project.basedir}/../target/failed" ${seed}
                  </commandlineArgs>
                </configuration>
              </execution>
            </executions>
          </plugin>
        </plugins>
      </build>
    </profile>
    <profile>
      <!-- One at a time: some of these tests need a core to spare. The other half is in the parent. -->
      <id>thorough</id>
      <properties>
        <forkCount>1</forkCount>
      </properties>
    </profile>
  </profiles>
</project>
