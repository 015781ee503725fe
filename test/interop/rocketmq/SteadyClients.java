import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;

/**
 * A producer and a push consumer with default settings. Arguments: the name server and the topic.
 * Prints "TIME EVENT NUMBER" for each send, and for the first delivery of each message.
 */
public class SteadyClients {
  static void print(Object event, Object number) {
    System.out.println(System.nanoTime() / 1_000_000 + " " + event + " " + number);
  }

  public static void main(String[] args) throws Exception {
    Set<String> received = ConcurrentHashMap.newKeySet();
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer("steady-readers");
    consumer.setNamesrvAddr(args[0]);
    consumer.subscribe(args[1], "*");
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      for (Message message : messages) {
        String number = new String(message.getBody());
        if (received.add(number)) print("RECEIVED", number);
      }
      return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    });
    consumer.start();
    // By default, the consumer starts at the end of a queue that it finds empty, and asks for that end in a
    // second request. It would skip a message that is sent between the two, also on Apache's broker.
    var queues = consumer.fetchSubscribeMessageQueues(args[1]);
    var assigned = consumer.getDefaultMQPushConsumerImpl().getRebalanceImpl().getProcessQueueTable();
    while (!assigned.keySet().containsAll(queues)) Thread.sleep(50);
    DefaultMQProducer producer = new DefaultMQProducer("steady-writers");
    producer.setNamesrvAddr(args[0]);
    producer.start();
    for (int number = 0; ; number++, Thread.sleep(50)) {
      try {
        print(producer.send(new Message(args[1], String.valueOf(number).getBytes())).getSendStatus(), number);
      } catch (Exception error) {
        print("FAILED", number + " " + String.valueOf(error.getCause() == null ? error : error.getCause()).replace('\n', ' '));
      }
    }
  }
}
