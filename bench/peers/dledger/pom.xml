<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- The DLedger version that RocketMQ 5.3.3 uses. This file only lists libraries; Maven builds nothing from it. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>quorumlog</groupId>
  <artifactId>bench-dledger</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>io.openmessaging.storage</groupId>
      <artifactId>dledger</artifactId>
      <version>0.3.1.2</version>
    </dependency>
  </dependencies>
</project>
