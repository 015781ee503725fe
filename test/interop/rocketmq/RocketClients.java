import com.google.gson.Gson;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/**
 * Usage: RocketClients NAME_SERVER PROXY. Runs Apache's remoting and gRPC clients. Reads one command per line, and prints one line of JSON for each.
 */
public class RocketClients {
  static final Gson gson = new Gson();
  static final ClientServiceProvider provider = ClientServiceProvider.loadService();
  static String nameService;
  static ClientConfiguration grpc;
  static volatile boolean isSending = true;
  static volatile boolean isReceiving = true;

  interface Sending {
    void send(String body) throws Exception;
  }

  /** What one client did. */
  static class Sent {
    final List<String> acknowledged = Collections.synchronizedList(new ArrayList<>());
    final List<String> faults = Collections.synchronizedList(new ArrayList<>());
    volatile long longestMs;
  }

  static final Map<String, Sent> senders = new TreeMap<>();
  static final Map<String, Map<String, Integer>> receivers = new TreeMap<>();
  static final List<Thread> threads = new ArrayList<>();
  static final List<AutoCloseable> open = new ArrayList<>();

  static String text(ByteBuffer body) {
    return StandardCharsets.UTF_8.decode(body).toString();
  }

  static void sendAgainAndAgain(String name, Sending sending) {
    Sent sent = new Sent();
    senders.put(name, sent);
    Thread thread = new Thread(() -> {
      long last = System.nanoTime();
      for (int n = 0; isSending; n++) {
        String body = name + " " + n;
        try {
          sending.send(body);
          sent.acknowledged.add(body);
          sent.longestMs = Math.max(sent.longestMs, (System.nanoTime() - last) / 1_000_000);
          last = System.nanoTime();
        } catch (Exception error) {
          sent.faults.add(String.valueOf(error.getMessage()).split("\n")[0]);
        }
        try {
          Thread.sleep(20);
        } catch (InterruptedException error) {
          return;
        }
      }
    });
    threads.add(thread);
    thread.start();
  }

  static Map<String, Integer> receiver(String name) {
    Map<String, Integer> received = new ConcurrentHashMap<>();
    receivers.put(name, received);
    return received;
  }

  static void startRemoting(String topic) throws Exception {
    DefaultMQProducer producer = new DefaultMQProducer("producers");
    producer.setNamesrvAddr(nameService);
    producer.setPollNameServerInterval(500);
    producer.setHeartbeatBrokerInterval(1_000);
    producer.start();
    open.add(producer::shutdown);
    sendAgainAndAgain("remoting", body -> {
      SendStatus status = producer.send(new Message(topic, body.getBytes(StandardCharsets.UTF_8))).getSendStatus();
      if (status != SendStatus.SEND_OK) throw new IllegalStateException(status.toString());
    });
    Map<String, Integer> pushed = receiver("remoting push");
    DefaultMQPushConsumer push = new DefaultMQPushConsumer("push-readers");
    push.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    push.setNamesrvAddr(nameService);
    push.setPollNameServerInterval(500);
    push.setHeartbeatBrokerInterval(1_000);
    push.subscribe(topic, "*");
    push.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      for (MessageExt message : messages) pushed.merge(new String(message.getBody(), StandardCharsets.UTF_8), 1, Integer::sum);
      return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    });
    push.start();
    open.add(push::shutdown);
    Map<String, Integer> pulled = receiver("remoting pull");
    DefaultLitePullConsumer pull = new DefaultLitePullConsumer("pull-readers");
    pull.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    pull.setNamesrvAddr(nameService);
    pull.setPollNameServerInterval(500);
    pull.setHeartbeatBrokerInterval(1_000);
    pull.subscribe(topic, "*");
    pull.start();
    open.add(pull::shutdown);
    receiveAgainAndAgain(() -> {
      for (MessageExt message : pull.poll(500)) pulled.merge(new String(message.getBody(), StandardCharsets.UTF_8), 1, Integer::sum);
    });
  }

  interface Receiving {
    void receive() throws Exception;
  }

  static void receiveAgainAndAgain(Receiving receiving) {
    Thread thread = new Thread(() -> {
      while (isReceiving) {
        try {
          receiving.receive();
        } catch (Exception error) {
          System.err.println("receiving: " + error);
        }
      }
    });
    thread.setDaemon(true);
    thread.start();
  }

  static void startGrpc(String topic) throws Exception {
    Producer producer = provider.newProducerBuilder().setClientConfiguration(grpc).setTopics(topic).build();
    open.add(producer);
    sendAgainAndAgain("gRPC", body ->
      producer.send(provider.newMessageBuilder().setTopic(topic).setBody(body.getBytes(StandardCharsets.UTF_8)).build()));
    Map<String, FilterExpression> all = Collections.singletonMap(topic, FilterExpression.SUB_ALL);
    Map<String, Integer> simple = receiver("gRPC simple");
    SimpleConsumer consumer = provider.newSimpleConsumerBuilder().setClientConfiguration(grpc).setConsumerGroup("simple-readers")
      .setAwaitDuration(Duration.ofSeconds(2)).setSubscriptionExpressions(all).build();
    open.add(consumer);
    receiveAgainAndAgain(() -> {
      for (MessageView message : consumer.receive(32, Duration.ofSeconds(10))) {
        simple.merge(text(message.getBody()), 1, Integer::sum);
        consumer.ack(message);
      }
    });
    Map<String, Integer> pushed = receiver("gRPC push");
    open.add(provider.newPushConsumerBuilder().setClientConfiguration(grpc).setConsumerGroup("grpc-push-readers").setSubscriptionExpressions(all)
      .setMessageListener(message -> {
        pushed.merge(text(message.getBody()), 1, Integer::sum);
        return ConsumeResult.SUCCESS;
      }).build());
  }

  /** Waits until every receiver has every acknowledged message, for at most a minute. */
  static Object settle() throws Exception {
    isSending = false;
    for (Thread thread : threads) thread.join();
    Map<String, Object> lost = new TreeMap<>();
    for (long late = System.nanoTime() + 60_000_000_000L; ; Thread.sleep(100)) {
      lost.clear();
      for (Map.Entry<String, Map<String, Integer>> receiver : receivers.entrySet()) {
        List<String> missing = new ArrayList<>();
        for (Sent sent : senders.values())
          for (String body : sent.acknowledged) if (!receiver.getValue().containsKey(body)) missing.add(body);
        if (!missing.isEmpty()) lost.put(receiver.getKey(), missing);
      }
      if (lost.isEmpty() || System.nanoTime() > late) break;
    }
    isReceiving = false;
    Map<String, Object> sent = new TreeMap<>();
    for (Map.Entry<String, Sent> sender : senders.entrySet())
      sent.put(sender.getKey(), Map.of("count", sender.getValue().acknowledged.size(), "longestMs", sender.getValue().longestMs,
        "faults", sender.getValue().faults));
    return Map.of("sent", sent, "lost", lost);
  }

  /** Exercises tags, batches, delays, retries and dead letters. Stops at the first failure. */
  static Object work(String topic) throws Exception {
    DefaultMQProducer producer = new DefaultMQProducer("workers");
    producer.setNamesrvAddr(nameService);
    producer.start();
    open.add(producer::shutdown);
    List<String> seen = Collections.synchronizedList(new ArrayList<>());
    DefaultMQPushConsumer push = new DefaultMQPushConsumer("work-readers");
    push.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    push.setNamesrvAddr(nameService);
    push.setPollNameServerInterval(500);
    push.setMaxReconsumeTimes(1);
    push.subscribe(topic, "wanted || again || dead");
    push.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      for (MessageExt message : messages) {
        seen.add(new String(message.getBody(), StandardCharsets.UTF_8) + " " + message.getReconsumeTimes());
        boolean isRefused = "dead".equals(message.getTags()) || "again".equals(message.getTags()) && message.getReconsumeTimes() == 0;
        context.setDelayLevelWhenNextConsume(1);
        if (isRefused) return ConsumeConcurrentlyStatus.RECONSUME_LATER;
      }
      return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    });
    push.setConsumeMessageBatchMaxSize(1);
    push.start();
    open.add(push::shutdown);
    List<Message> batch = new ArrayList<>();
    for (String tag : new String[] { "wanted", "unwanted", "again", "dead" })
      batch.add(new Message(topic, tag, "batch " + tag, ("batch " + tag).getBytes(StandardCharsets.UTF_8)));
    producer.send(batch);
    Message late = new Message(topic, "wanted", "late".getBytes(StandardCharsets.UTF_8));
    late.setDelayTimeLevel(1);
    producer.send(late);
    Message timed = new Message(topic, "wanted", "timed".getBytes(StandardCharsets.UTF_8));
    timed.setDelayTimeMs(500);
    producer.send(timed);
    List<String> wanted = List.of("batch wanted 0", "batch again 0", "batch again 1", "batch dead 0", "batch dead 1", "late 0", "timed 0");
    for (long end = System.nanoTime() + 60_000_000_000L; !seen.containsAll(wanted) && System.nanoTime() < end; ) Thread.sleep(20);
    TransactionMQProducer half = new TransactionMQProducer("halves");
    half.setNamesrvAddr(nameService);
    half.setTransactionListener(new TransactionListener() {
      public LocalTransactionState executeLocalTransaction(Message message, Object argument) {
        return LocalTransactionState.COMMIT_MESSAGE;
      }
      public LocalTransactionState checkLocalTransaction(MessageExt message) {
        return LocalTransactionState.COMMIT_MESSAGE;
      }
    });
    half.start();
    half.sendMessageInTransaction(new Message(topic, "wanted", "half".getBytes(StandardCharsets.UTF_8)), null);
    for (long end = System.nanoTime() + 60_000_000_000L; !seen.contains("half 0") && System.nanoTime() < end; ) Thread.sleep(20);
    half.shutdown();
    List<String> sorted = new ArrayList<>(seen);
    Collections.sort(sorted);
    return Map.of("seen", sorted);
  }

  /** The same for the gRPC clients: message groups, a delivery time, tags, a large body, and a message that is redelivered immediately. */
  static Object workGrpc(String topic) throws Exception {
    Producer producer = provider.newProducerBuilder().setClientConfiguration(grpc).setTopics(topic).build();
    open.add(producer);
    for (int n = 0; n < 10; n++)
      producer.send(provider.newMessageBuilder().setTopic(topic).setTag("ordered").setMessageGroup("one").setBody(("ordered " + n).getBytes()).build());
    producer.send(provider.newMessageBuilder().setTopic(topic).setTag("unwanted").setBody("unwanted".getBytes()).build());
    producer.send(provider.newMessageBuilder().setTopic(topic).setTag("timed").setDeliveryTimestamp(System.currentTimeMillis() + 2_000)
      .setBody("timed".getBytes()).build());
    producer.send(provider.newMessageBuilder().setTopic(topic).setTag("large").setKeys("key").setBody(new byte[1_000_000]).build());
    List<String> seen = new ArrayList<>();
    SimpleConsumer consumer = provider.newSimpleConsumerBuilder().setClientConfiguration(grpc).setConsumerGroup("grpc-workers")
      .setAwaitDuration(Duration.ofSeconds(1))
      .setSubscriptionExpressions(Collections.singletonMap(topic, new FilterExpression("ordered || timed || large"))).build();
    open.add(consumer);
    boolean isAgain = false;
    for (long end = System.nanoTime() + 40_000_000_000L; seen.size() < 13 && System.nanoTime() < end; )
      for (MessageView message : consumer.receive(16, Duration.ofSeconds(20))) {
        int size = message.getBody().remaining();
        String body = size > 100 ? "large " + size : text(message.getBody());
        seen.add(body + " " + message.getDeliveryAttempt());
        // The first message of the group is not acknowledged. Messages of other queues may arrive before it.
        boolean isFirst = !isAgain && body.startsWith("ordered");
        if (isFirst) consumer.changeInvisibleDuration(message, Duration.ofMillis(100));
        else consumer.ack(message);
        isAgain = isAgain || isFirst;
      }
    return seen;
  }

  static Object run(String[] words) throws Exception {
    switch (words[0]) {
      case "hello": return "hello";
      case "work": return work(words[1]);
      case "work-grpc": return workGrpc(words[1]);
      case "remoting": startRemoting(words[1]); return "started";
      case "grpc": startGrpc(words[1]); return "started";
      case "settle": return settle();
      default: throw new IllegalArgumentException("no command " + words[0]);
    }
  }

  public static void main(String[] args) throws Exception {
    nameService = args[0];
    grpc = ClientConfiguration.newBuilder().setEndpoints(args[1]).enableSsl(false).setRequestTimeout(Duration.ofSeconds(20)).build();
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = commands.readLine()) != null; ) {
      Map<String, Object> answer;
      try {
        answer = Map.of("ok", run(line.split(" ")));
      } catch (Throwable error) {
        error.printStackTrace();
        answer = Map.of("error", error.toString());
      }
      System.out.println(gson.toJson(answer));
    }
    Runtime.getRuntime().halt(0);
  }
}
