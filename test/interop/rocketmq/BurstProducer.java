import java.util.Arrays;
import java.util.concurrent.CountDownLatch;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.message.Message;

/**
 * Sends asynchronously with default settings, without waiting for results. Arguments: the name server, the topic, the
 * sends per second and their number. Prints "RESULT NUMBER" for each send, and then "DONE".
 */
public class BurstProducer {
  /** Below the size from which the producer compresses a body. */
  static final int BODY_BYTES = 4_000;

  static Message messageOf(String topic, int number) {
    byte[] body = new byte[BODY_BYTES];
    Arrays.fill(body, (byte) '.');
    byte[] text = String.valueOf(number).getBytes();
    System.arraycopy(text, 0, body, 0, text.length);
    return new Message(topic, body);
  }

  static String resultOf(Throwable error) {
    for (Throwable cause = error; cause != null; cause = cause.getCause())
      if (cause instanceof MQBrokerException && ((MQBrokerException) cause).getResponseCode() == 2) return "BUSY";
    return "FAILED";
  }

  public static void main(String[] args) throws Exception {
    int rate = Integer.parseInt(args[2]);
    int count = Integer.parseInt(args[3]);
    DefaultMQProducer producer = new DefaultMQProducer("burst-writers");
    producer.setNamesrvAddr(args[0]);
    producer.start();
    System.out.println(producer.send(messageOf(args[1], 0), 30_000).getSendStatus() + " 0");
    CountDownLatch pending = new CountDownLatch(count - 1);
    long start = System.nanoTime();
    for (int next = 1; next < count; next++) {
      while ((System.nanoTime() - start) / 1e9 * rate < next) Thread.sleep(1);
      int number = next;
      SendCallback callback = new SendCallback() {
        public void onSuccess(SendResult result) {
          System.out.println(result.getSendStatus() + " " + number);
          pending.countDown();
        }

        public void onException(Throwable error) {
          System.out.println(resultOf(error) + " " + number);
          pending.countDown();
        }
      };
      try {
        producer.send(messageOf(args[1], number), callback);
      } catch (Exception error) {
        callback.onException(error);
      }
    }
    pending.await();
    System.out.println("DONE");
    System.exit(0);
  }
}
