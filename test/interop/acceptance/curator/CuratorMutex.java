import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryNTimes;

/**
 * Usage: CuratorMutex SERVERS PATH. Reads commands for one InterProcessMutex, and prints a line for
 * each: "release", or the milliseconds to wait for the lock.
 */
public class CuratorMutex {
  public static void main(String[] args) throws Exception {
    var client = CuratorFrameworkFactory.newClient(args[0], new RetryNTimes(60, 500));
    client.start();
    client.blockUntilConnected();
    var mutex = new InterProcessMutex(client, args[1]);
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      if (line.equals("release")) mutex.release();
      else mutex.acquire(Long.parseLong(line), TimeUnit.MILLISECONDS);
      System.out.println(mutex.isAcquiredInThisProcess() ? "held" : "not held");
    }
    client.close();
  }
}
