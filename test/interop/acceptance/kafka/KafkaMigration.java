import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/**
 * Usage: KafkaMigration APACHE_ZOOKEEPER NEW_SERVERS DATA_DIRECTORY FIRST_PORT. Runs three brokers
 * on Apache ZooKeeper, stops them, requests the import, and starts them on the new servers.
 */
public class KafkaMigration extends KafkaChecks {
  static String clusterId;
  static Object topicId;
  static long brokerEpoch;
  static int controllerEpoch;

  static void startAll(String servers) throws Exception {
    zookeeper = servers + "/kafka";
    for (int id = 0; id < 3; id++) start(id);
    admin = Admin.create(clients());
    producer =
        new KafkaProducer<>(clients("acks", "all"), new StringSerializer(), new StringSerializer());
    eventually("three brokers", () -> admin.describeCluster().nodes().get().size() == 3);
  }

  static Object ordersId() throws Exception {
    return admin.describeTopics(List.of("orders")).allTopicNames().get().get("orders").topicId();
  }

  /** Reads as the group, which must receive exactly the records from `first` on, and commits. */
  static void consumeFrom(int first) throws Exception {
    try (var consumer =
        new KafkaConsumer<>(
            clients("group.id", "readers", "auto.offset.reset", "earliest"),
            new StringDeserializer(),
            new StringDeserializer())) {
      consumer.subscribe(List.of("orders"));
      var seen = new HashSet<String>();
      eventually(
          "all records",
          () -> {
            for (var r : consumer.poll(Duration.ofMillis(500)))
              require(
                  Integer.parseInt(r.value()) >= first && seen.add(r.value()),
                  "read again: " + r.value());
            return seen.size() == sent - first;
          });
      consumer.commitSync();
    }
  }

  public static void main(String[] args) throws Exception {
    data = args[2];
    port = Integer.parseInt(args[3]);
    boolean migrated =
        check(
                "on Apache ZooKeeper: create a topic, produce, commit offsets",
                () -> {
                  startAll(args[0]);
                  admin.createTopics(List.of(new NewTopic("orders", 6, (short) 3))).all().get();
                  eventually("in sync", () -> inSync("orders", 3));
                  produce(1_000);
                  consumeFrom(0);
                  produce(500);
                  clusterId = admin.describeCluster().clusterId().get();
                  topicId = ordersId();
                  brokerEpoch = brokers[2].kafkaController().brokerEpoch();
                  controllerEpoch = brokers[controller()].kafkaController().epoch();
                })
            && check(
                "stop, import, and start on the new servers as the same cluster",
                () -> {
                  producer.close();
                  admin.close();
                  for (int id = 2; id >= 0; id--) {
                    brokers[id].shutdown();
                    brokers[id].awaitShutdown();
                  }
                  request("import").get();
                  startAll(args[1]);
                  eventually("in sync", () -> inSync("orders", 3));
                  require(
                      clusterId.equals(admin.describeCluster().clusterId().get())
                          && topicId.equals(ordersId()),
                      "the cluster or the topic has a new id");
                  // A broker's epoch is the zxid of its registration.
                  require(
                      brokers[0].kafkaController().brokerEpoch() > brokerEpoch
                          && brokers[controller()].kafkaController().epoch() > controllerEpoch,
                      "an epoch went back");
                });
    if (migrated) {
      check(
          "the group continues at its committed offsets",
          () -> {
            produce(500);
            consumeFrom(1_000);
          });
      check(
          "create and delete topics",
          () -> {
            admin.createTopics(List.of(new NewTopic("later", 3, (short) 2))).all().get();
            eventually("in sync", () -> inSync("later", 2));
            admin.deleteTopics(List.of("orders")).all().get();
            eventually("the topic is deleted", () -> !brokers[0].zkClient().topicExists("orders"));
          });
    }
    finish();
  }
}
