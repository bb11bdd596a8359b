<?xml version="1.0" encoding="UTF-8"?>
<!--
  Fetches the oldest Apache Kafka that a mirror can copy, with ZooKeeper:
  mvn -f test/interop/mirror/java/oldest-pom.xml -Dbroker.version=2.1.0 -DoutputDirectory=DIR dependency:copy-dependencies
-->
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <groupId>odradek.test</groupId>
  <artifactId>oldest-apache-kafka</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <properties>
    <broker.version>2.1.0</broker.version>
  </properties>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>kafka_2.12</artifactId>
      <version>${broker.version}</version>
    </dependency>
    <!-- Without it a broker that fails to start says nothing. -->
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-simple</artifactId>
      <version>1.7.25</version>
    </dependency>
  </dependencies>
  <build>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.11.0</version>
      </plugin>
    </plugins>
  </build>
</project>
