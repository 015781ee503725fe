import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.concurrent.*;

/**
 * The Java side of run-checks.ts: reports the outcome of each check, and asks the test to kill or
 * start servers.
 */
public class Harness {
  interface Step {
    void run() throws Exception;
  }

  private static final BufferedReader input = new BufferedReader(new InputStreamReader(System.in));

  /**
   * Runs one check on its own thread, so that a check that hangs fails alone. Returns whether it
   * passed.
   */
  static boolean check(String name, long timeoutSeconds, Step step) {
    var task = inBackground(step);
    try {
      task.get(timeoutSeconds, TimeUnit.SECONDS);
      System.out.println("PASS " + name);
      return true;
    } catch (Exception error) {
      task.cancel(true);
      error.printStackTrace();
      Throwable cause = error;
      while (cause.getCause() != null) cause = cause.getCause();
      System.out.println("FAIL " + name + " => " + cause.toString().lines().findFirst().orElse(""));
      return false;
    }
  }

  /** Asks the test to perform an action. The future completes when the test has done so. */
  static Future<Void> request(String action) {
    return inBackground(
        () -> {
          System.out.println("REQUEST " + action);
          require("done".equals(input.readLine()), "the test did not perform " + action);
        });
  }

  static void require(boolean condition, String failure) {
    if (!condition) throw new IllegalStateException(failure);
  }

  /**
   * Exits like kill -9, without shutdown hooks. The outcomes are in the output, so the exit code is
   * always 0.
   */
  static void finish() {
    Runtime.getRuntime().halt(0);
  }

  private static Future<Void> inBackground(Step step) {
    var task =
        new FutureTask<Void>(
            () -> {
              step.run();
              return null;
            });
    var thread = new Thread(task);
    thread.setDaemon(true);
    thread.start();
    return task;
  }
}
