<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>invalid.vow</groupId>
  <artifactId>vow-parent</artifactId>
  <version>0.3.0</version>
  <packaging>pom</packaging>
  <name>Vow SDK for Java</name>
  <description>Distributed transactions, messages and sagas for JDBC and Spring Boot applications</description>

  <modules>
    <module>core</module>
    <module>starter</module>
    <module>junit</module>
  </modules>

  <properties>
    <!-- The libraries are compiled against this version, and also run with Spring Boot 4. -->
    <spring-boot.version>3.5.16</spring-boot.version>
    <maven.compiler.release>17</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <project.build.outputTimestamp>2027-01-01T00:00:00Z</project.build.outputTimestamp>
    <!-- The project's build directory, as seen from a module. -->
    <output>${project.basedir}/../../../build/java</output>
  </properties>

  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>org.springframework.boot</groupId>
        <artifactId>spring-boot-dependencies</artifactId>
        <version>${spring-boot.version}</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
    </dependencies>
  </dependencyManagement>

  <build>
    <directory>${output}/${project.artifactId}</directory>
    <pluginManagement>
      <plugins>
        <plugin>
          <artifactId>maven-compiler-plugin</artifactId>
          <version>3.14.0</version>
          <configuration>
            <parameters>true</parameters>
            <failOnWarning>true</failOnWarning>
            <compilerArgs>
              <arg>-Xlint:all,-processing,-classfile,-serial,-try</arg>
            </compilerArgs>
          </configuration>
        </plugin>
        <plugin>
          <artifactId>maven-resources-plugin</artifactId>
          <version>3.3.1</version>
        </plugin>
        <plugin>
          <artifactId>maven-surefire-plugin</artifactId>
          <version>3.5.3</version>
        </plugin>
        <plugin>
          <artifactId>maven-jar-plugin</artifactId>
          <version>3.4.2</version>
        </plugin>
        <plugin>
          <artifactId>maven-install-plugin</artifactId>
          <version>3.1.4</version>
        </plugin>
        <plugin>
          <artifactId>maven-deploy-plugin</artifactId>
          <version>3.1.4</version>
        </plugin>
        <plugin>
          <artifactId>maven-source-plugin</artifactId>
          <version>3.3.1</version>
        </plugin>
        <plugin>
          <artifactId>maven-dependency-plugin</artifactId>
          <version>3.6.1</version>
        </plugin>
        <plugin>
          <artifactId>maven-javadoc-plugin</artifactId>
          <version>3.11.2</version>
          <configuration>
            <excludePackageNames>vow.internal,vow.database</excludePackageNames>
            <doclint>all,-missing</doclint>
          </configuration>
        </plugin>
      </plugins>
    </pluginManagement>
  </build>

  <profiles>
    <profile>
      <id>parent</id>
      <activation>
        <file>
          <exists>${basedir}/core/pom.xml</exists>
        </file>
      </activation>
      <properties>
        <output>${project.basedir}/../../build/java</output>
      </properties>
    </profile>

    <!-- These modules are not for applications, and need many more libraries. -->
    <profile>
      <id>development</id>
      <modules>
        <module>conformance</module>
        <module>tests</module>
        <module>stacks</module>
        <module>../../bench/java</module>
      </modules>
    </profile>
  </profiles>
</project>
