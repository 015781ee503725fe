import java.util.Arrays;
import java.util.Random;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.rocketmq.client.producer.*;
import org.apache.rocketmq.common.message.Message;

/**
 * Usage: RocketLoad NAME_SERVER TOPIC SECONDS IN_FLIGHT BYTES. Sends asynchronously with a fixed
 * number of messages in flight, after a two-second warm-up. Prints one line of JSON.
 */
public class RocketLoad {
  public static void main(String[] args) throws Exception {
    int seconds = Integer.parseInt(args[2]);
    int inFlight = Integer.parseInt(args[3]);
    byte[] body = new byte[Integer.parseInt(args[4])];
    new Random(1).nextBytes(body);

    DefaultMQProducer producer = new DefaultMQProducer("bench_pg");
    producer.setNamesrvAddr(args[0]);
    producer.setSendMsgTimeout(10_000);
    producer.setRetryTimesWhenSendAsyncFailed(0);
    producer.setCompressMsgBodyOverHowmuch(1 << 22);
    producer.start();

    Semaphore slots = new Semaphore(inFlight);
    int[] latencyUs = new int[4_000_000];
    AtomicInteger acked = new AtomicInteger();
    AtomicLong errors = new AtomicLong();
    long begin = System.nanoTime() + 2_000_000_000L;
    long end = begin + seconds * 1_000_000_000L;
    while (System.nanoTime() < end) {
      slots.acquire();
      long start = System.nanoTime();
      SendCallback callback =
          new SendCallback() {
            public void onSuccess(SendResult result) {
              long now = System.nanoTime();
              if (result.getSendStatus() != SendStatus.SEND_OK) errors.incrementAndGet();
              else if (now > begin && now <= end) {
                int at = acked.getAndIncrement();
                if (at < latencyUs.length) latencyUs[at] = (int) ((now - start) / 1_000);
              }
              slots.release();
            }

            public void onException(Throwable error) {
              errors.incrementAndGet();
              slots.release();
            }
          };
      try {
        producer.send(new Message(args[1], body), callback);
      } catch (Exception error) {
        callback.onException(error);
        Thread.sleep(1);
      }
    }
    slots.tryAcquire(inFlight, 11, TimeUnit.SECONDS);

    int n = Math.min(latencyUs.length, acked.get());
    Arrays.sort(latencyUs, 0, n);
    System.out.printf(
        "{\"acked_per_s\":%.1f,\"p50_ms\":%.3f,\"p99_ms\":%.3f,\"errors\":%d}%n",
        acked.get() / (double) seconds,
        n == 0 ? -1 : latencyUs[n / 2] / 1e3,
        n == 0 ? -1 : latencyUs[(int) (n * 0.99)] / 1e3,
        errors.get());
    System.exit(0);
  }
}
