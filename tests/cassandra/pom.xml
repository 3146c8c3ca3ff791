<!-- The Cassandra of the tests. tests/shared/cassandra_program.py installs it into target/programs. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <!-- The parent gives indirect dependencies the versions that Cassandra's release has. -->
  <parent>
    <groupId>org.apache.cassandra</groupId>
    <artifactId>cassandra-parent</artifactId>
    <version>5.0.9</version>
    <relativePath/>
  </parent>
  <groupId>steadfast.tests</groupId>
  <artifactId>cassandra</artifactId>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.cassandra</groupId>
      <artifactId>cassandra-all</artifactId>
      <version>${project.parent.version}</version>
    </dependency>
  </dependencies>
</project>
