<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>invalid.vow</groupId>
    <artifactId>vow-parent</artifactId>
    <version>0.3.0</version>
  </parent>
  <artifactId>vow-junit</artifactId>
  <description>A private coordinator and agent for JUnit tests</description>

  <dependencies>
    <dependency>
      <groupId>invalid.vow</groupId>
      <artifactId>vow-core</artifactId>
      <version>${project.version}</version>
    </dependency>
    <dependency>
      <groupId>org.junit.jupiter</groupId>
      <artifactId>junit-jupiter-api</artifactId>
    </dependency>
  </dependencies>
</project>
