import java.util.*;
import java.util.concurrent.*;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.spring.annotation.*;
import org.apache.rocketmq.spring.core.*;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.Configuration;
import org.springframework.messaging.Message;
import org.springframework.messaging.support.MessageBuilder;
import org.springframework.stereotype.Component;

/** A Spring Boot application with the starter's default settings. */
@Configuration
@EnableAutoConfiguration
public class SpringChecks {
  static final Map<String, List<String>> inboxes = new ConcurrentHashMap<>();

  static List<String> received(String name) {
    return inboxes.computeIfAbsent(name, k -> new CopyOnWriteArrayList<>());
  }

  public static class Order {
    public String id = "o1";
    public int amount = 5;
  }

  @Component
  @RocketMQMessageListener(topic = "plain", consumerGroup = "plain", selectorExpression = "a || b")
  static class Plain implements RocketMQListener<String> {
    public void onMessage(String message) {
      received("plain").add(message);
    }
  }

  @Component
  @RocketMQMessageListener(topic = "json", consumerGroup = "json", enableMsgTrace = true)
  static class Json implements RocketMQListener<Order> {
    public void onMessage(Order message) {
      received("json").add(message.id);
    }
  }

  @Component
  @RocketMQMessageListener(
      topic = "order",
      consumerGroup = "order",
      consumeMode = ConsumeMode.ORDERLY)
  static class Ordered implements RocketMQListener<String> {
    public void onMessage(String message) {
      received("order").add(message);
    }
  }

  @Component
  @RocketMQMessageListener(
      topic = "plain",
      consumerGroup = "all",
      messageModel = MessageModel.BROADCASTING)
  static class All implements RocketMQListener<String> {
    public void onMessage(String message) {
      received("all").add(message);
    }
  }

  @Component
  @RocketMQMessageListener(topic = "delay", consumerGroup = "delay")
  static class Delayed implements RocketMQListener<String> {
    public void onMessage(String message) {
      received("delay").add(message);
    }
  }

  @Component
  @RocketMQMessageListener(topic = "tx", consumerGroup = "tx")
  static class Tx implements RocketMQListener<String> {
    public void onMessage(String message) {
      received("tx").add(message);
    }
  }

  @Component
  @RocketMQMessageListener(topic = "auto", consumerGroup = "auto")
  static class Auto implements RocketMQListener<String> {
    public void onMessage(String message) {
      received("auto").add(message);
    }
  }

  @Component
  @RocketMQMessageListener(topic = "retry", consumerGroup = "retry")
  static class Retry implements RocketMQListener<MessageExt> {
    public void onMessage(MessageExt message) {
      received("retry").add(message.getTopic() + message.getReconsumeTimes());
      if (message.getReconsumeTimes() == 0) throw new IllegalStateException("once");
    }
  }

  @Component
  @RocketMQMessageListener(topic = "rpc", consumerGroup = "rpc")
  static class Rpc implements RocketMQReplyListener<String, String> {
    public String onMessage(String message) {
      return message + "!";
    }
  }

  @RocketMQTransactionListener
  static class Decider implements RocketMQLocalTransactionListener {
    public RocketMQLocalTransactionState executeLocalTransaction(Message message, Object state) {
      return (RocketMQLocalTransactionState) state;
    }

    public RocketMQLocalTransactionState checkLocalTransaction(Message message) {
      return RocketMQLocalTransactionState.COMMIT;
    }
  }

  static void check(String name, Harness.Step step) {
    Harness.check(name, 180, step);
  }

  static void requireEqual(Object actual, Object expected) {
    Harness.require(actual.equals(expected), actual + " instead of " + expected);
  }

  static void await(String name, int count, int seconds) throws Exception {
    for (int i = 0; i < seconds * 10 && received(name).size() < count; i++) Thread.sleep(100);
    requireEqual(received(name).size(), count);
  }

  static Message<String> text(String body) {
    return MessageBuilder.withPayload(body).build();
  }

  public static void main(String[] args) throws Exception {
    RocketMQTemplate template =
        SpringApplication.run(SpringChecks.class, args).getBean(RocketMQTemplate.class);
    Thread.sleep(5000);
    for (var state : RocketMQLocalTransactionState.values())
      template.sendMessageInTransaction("tx", text(state.name()), state);
    template.syncSend("retry", "x");
    template.syncSend("auto", "x");
    check(
        "tags",
        () -> {
          for (String tag : List.of("a", "b", "c")) template.syncSend("plain:" + tag, tag);
          await("plain", 2, 30);
        });
    check(
        "batch",
        () -> {
          template.syncSend("plain:a", List.of(text("1"), text("2")));
          await("plain", 4, 30);
        });
    check("broadcast", () -> await("all", 5, 30));
    check(
        "json",
        () -> {
          template.convertAndSend("json", new Order());
          await("json", 1, 30);
        });
    check(
        "orderly",
        () -> {
          List<String> sent = new ArrayList<>();
          for (int i = 0; i < 50; i++) {
            sent.add("m" + i);
            template.syncSendOrderly("order", "m" + i, "key");
          }
          await("order", 50, 40);
          requireEqual(received("order"), sent);
        });
    check(
        "delays",
        () -> {
          template.syncSend("delay", text("level"), 3000, 2);
          template.syncSendDelayTimeSeconds("delay", "seconds", 4);
          template.syncSendDelayTimeMills("delay", "ms", 4000);
          template.syncSendDeliverTimeMills("delay", "at", System.currentTimeMillis() + 4000);
          Thread.sleep(1500);
          requireEqual(received("delay"), List.of());
          await("delay", 4, 30);
        });
    check(
        "request-reply",
        () -> {
          for (int i = 0; i < 16; i++)
            requireEqual(template.sendAndReceive("rpc", "ping", String.class, 10000), "ping!");
        });
    check(
        "lite-pull",
        () -> {
          template.syncSend("pull", "x");
          List<String> all = new ArrayList<>();
          for (int i = 0; i < 20 && all.isEmpty(); i++)
            all.addAll(template.receive(String.class, 2000));
          requireEqual(all, List.of("x"));
        });
    check(
        "retry",
        () -> {
          await("retry", 2, 60);
          requireEqual(received("retry"), List.of("retry0", "retry1"));
        });
    check("auto-created-topic", () -> await("auto", 1, 70));
    check(
        "transactions",
        () -> {
          await("tx", 2, 90);
          requireEqual(received("tx"), List.of("COMMIT", "UNKNOWN"));
        });
    Harness.finish();
  }
}
