<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>

  <!--
    Applications that use the published artifacts, and nothing else of this build: not even its parent. First put the
    artifacts where these look for them; .ci/run has both commands.
  -->
  <groupId>io.redislock.consumers</groupId>
  <artifactId>consumers</artifactId>
  <version>1</version>
  <packaging>pom</packaging>

  <modules>
    <module>reactor</module>
    <module>micrometer</module>
    <module>kotlin</module>
    <module>spring-boot</module>
    <module>spring-boot-3-kotlin</module>
    <module>catalog</module>
    <module>servlet</module>
    <module>jpa</module>
    <module>modulith</module>
    <module>unchanged</module>
    <module>kafka</module>
    <module>kafka-boot-3</module>
    <module>rabbit</module>
    <module>ktor-grpc</module>
    <module>quarkus</module>
  </modules>

  <properties>
    <maven.compiler.release>17</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <!-- No compiler that stays behind when the build is over. -->
    <kotlin.compiler.daemon>false</kotlin.compiler.daemon>
  </properties>

  <repositories>
    <repository>
      <id>staged</id>
      <url>file://${maven.multiModuleProjectDirectory}/target/repository</url>
      <snapshots>
        <updatePolicy>always</updatePolicy>
      </snapshots>
    </repository>
  </repositories>

  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>io.redislock</groupId>
        <artifactId>reactive-redis-lock-bom</artifactId>
        <version>0.1.0-SNAPSHOT</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
      <dependency>
        <groupId>org.junit</groupId>
        <artifactId>junit-bom</artifactId>
        <version>5.14.5</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
      <dependency>
        <!-- Starts a Redis. -->
        <groupId>org.signal</groupId>
        <artifactId>embedded-redis</artifactId>
        <version>0.9.1</version>
      </dependency>
    </dependencies>
  </dependencyManagement>

  <dependencies>
    <dependency>
      <groupId>org.junit.jupiter</groupId>
      <artifactId>junit-jupiter</artifactId>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId>
        <version>3.16.0</version>
      </plugin>
      <plugin>
        <artifactId>maven-surefire-plugin</artifactId>
        <version>3.5.5</version>
        <configuration>
          <failIfNoTests>true</failIfNoTests>
          <redirectTestOutputToFile>true</redirectTestOutputToFile>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
