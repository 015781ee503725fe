<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- Apache RocketMQ's mqadmin. This file only lists libraries; Maven builds nothing from it. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>quorumlog</groupId>
  <artifactId>acceptance-mqadmin</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-tools</artifactId>
      <version>5.3.3</version>
    </dependency>
  </dependencies>
</project>
