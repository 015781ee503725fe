import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Generates load on request, so that one JVM serves the warm-up and all turns of a benchmark. It
 * prints "ready", and then reads commands from standard input:
 *
 * <ul>
 *   <li>"turn IN_FLIGHT BYTES SETTLE_MS MEASURE_MS" prints "start" and "stop" around the measured
 *       period, and then a JSON array with the latency of each operation in microseconds.
 *   <li>"finish" prints a JSON object with further results.
 * </ul>
 */
public class Turns {
  public interface Operation {
    CompletableFuture<?> start(byte[] payload) throws Exception;
  }

  private static final int[] latencyUs = new int[20_000_000];
  private static volatile boolean counting, running;

  public static void serve(Operation operation, Callable<String> finish) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler(
        (thread, error) -> {
          error.printStackTrace();
          System.exit(1);
        });
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    reply("ready");
    for (String line; (line = input.readLine()) != null; ) {
      if (line.equals("finish")) reply(finish.call());
      else {
        int[] n = Arrays.stream(line.split(" ")).skip(1).mapToInt(Integer::parseInt).toArray();
        turn(operation, n[0], n[1], n[2], n[3]);
      }
    }
    System.exit(0);
  }

  /** Libraries also write to standard output, so replies have a prefix. */
  private static void reply(String text) {
    System.out.println("turns: " + text);
  }

  private static void turn(
      Operation operation, int inFlight, int bytes, int settleMs, int measureMs) throws Exception {
    byte[] payload = new byte[bytes];
    Arrays.fill(payload, (byte) 'A');
    Semaphore slots = new Semaphore(inFlight);
    AtomicInteger acked = new AtomicInteger();
    running = true;
    Thread sender =
        new Thread(
            () -> {
              while (running) send(operation, payload, slots, acked);
            });
    sender.start();
    Thread.sleep(settleMs);
    counting = true;
    reply("start");
    Thread.sleep(measureMs);
    counting = false;
    running = false;
    reply("stop");
    sender.join();
    slots.acquire(inFlight);
    reply(Arrays.toString(Arrays.copyOf(latencyUs, acked.get())));
  }

  /** An operation that the servers refuse is not counted. */
  private static void send(
      Operation operation, byte[] payload, Semaphore slots, AtomicInteger acked) {
    try {
      slots.acquire();
      long start = System.nanoTime();
      operation
          .start(payload)
          .whenComplete(
              (result, error) -> {
                if (error == null && counting)
                  latencyUs[acked.getAndIncrement()] = (int) ((System.nanoTime() - start) / 1_000);
                slots.release();
              });
    } catch (Exception error) {
      throw new IllegalStateException(error);
    }
  }
}
