<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.redislock.consumers</groupId>
    <artifactId>servlet</artifactId>
    <version>1</version>
  </parent>

  <!-- This Boot manages Lettuce 6.5, which is too old. -->
  <artifactId>servlet-old-lettuce</artifactId>

  <properties>
    <boot.version>3.5.0</boot.version>
    <other.boot>Boot4</other.boot>
  </properties>

  <build>
    <testSourceDirectory>src/test/java</testSourceDirectory>
  </build>
</project>
