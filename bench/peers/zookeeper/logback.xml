<!-- Without a configuration, Logback logs at DEBUG level, which is several lines for every request. -->
<configuration>
  <root level="OFF"/>
</configuration>
