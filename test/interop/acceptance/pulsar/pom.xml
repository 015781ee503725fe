<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- Apache Pulsar's broker and clients. This file only lists libraries; Maven builds nothing from it. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>quorumlog</groupId>
  <artifactId>acceptance-pulsar</artifactId>
  <version>1</version>
  <!-- Pulsar's version of Jackson. Maven would otherwise select annotations that are too old for it. -->
  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>com.fasterxml.jackson</groupId>
        <artifactId>jackson-bom</artifactId>
        <version>2.21.9</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
    </dependencies>
  </dependencyManagement>
  <dependencies>
    <dependency>
      <groupId>org.apache.pulsar</groupId>
      <artifactId>pulsar-broker</artifactId>
      <version>5.0.2</version>
      <exclusions>
        <!-- Pulsar also depends on this library's test jar, which the broker does not need. -->
        <exclusion>
          <groupId>org.apache.distributedlog</groupId>
          <artifactId>distributedlog-core</artifactId>
        </exclusion>
      </exclusions>
    </dependency>
    <dependency>
      <groupId>org.apache.distributedlog</groupId>
      <artifactId>distributedlog-core</artifactId>
      <version>4.18.2</version>
    </dependency>
  </dependencies>
</project>
