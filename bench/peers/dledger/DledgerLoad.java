import com.alibaba.fastjson.JSON;
import io.openmessaging.storage.dledger.protocol.*;
import java.util.Arrays;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.rocketmq.remoting.netty.*;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;

/**
 * Usage: DledgerLoad GROUP PEERS SECONDS IN_FLIGHT BYTES. Appends asynchronously to the leader with
 * a fixed number of entries in flight, after a five-second warm-up. Prints one line of JSON.
 */
public class DledgerLoad {
  static final NettyRemotingClient client = new NettyRemotingClient(new NettyClientConfig(), null);

  static RemotingCommand request(DLedgerRequestCode code, Object body) {
    RemotingCommand command = RemotingCommand.createRequestCommand(code.getCode(), null);
    command.setBody(JSON.toJSONBytes(body));
    return command;
  }

  static String leader(String group, String[] peers) throws Exception {
    for (int attempt = 0; attempt < 100; attempt++, Thread.sleep(100))
      for (String peer : peers)
        try {
          MetadataRequest query = new MetadataRequest();
          query.setGroup(group);
          query.setRemoteId(peer.substring(0, peer.indexOf('-')));
          byte[] body =
              client
                  .invokeSync(
                      peer.substring(peer.indexOf('-') + 1),
                      request(DLedgerRequestCode.METADATA, query),
                      1_000)
                  .getBody();
          String id =
              JSON.<MetadataResponse>parseObject(body, MetadataResponse.class).getLeaderId();
          if (id != null) for (String p : peers) if (p.startsWith(id + "-")) return p;
        } catch (Exception notReady) {
          // Retry.
        }
    throw new IllegalStateException("no leader");
  }

  public static void main(String[] args) throws Exception {
    client.start();
    String leader = leader(args[0], args[1].split(";"));
    double seconds = Double.parseDouble(args[2]);
    int inflight = Integer.parseInt(args[3]);
    AppendEntryRequest append = new AppendEntryRequest();
    append.setGroup(args[0]);
    append.setRemoteId(leader.substring(0, leader.indexOf('-')));
    append.setBody(new byte[Integer.parseInt(args[4])]);
    Arrays.fill(append.getBody(), (byte) 'A');
    String address = leader.substring(leader.indexOf('-') + 1);

    Semaphore slots = new Semaphore(inflight);
    int[] latencyUs = new int[20_000_000];
    AtomicInteger acked = new AtomicInteger();
    AtomicLong refused = new AtomicLong();
    long begin = System.nanoTime() + 5_000_000_000L, end = begin + (long) (seconds * 1e9);
    while (System.nanoTime() < end) {
      slots.acquire();
      long start = System.nanoTime();
      client.invokeAsync(
          address,
          request(DLedgerRequestCode.APPEND, append),
          5_000,
          done -> {
            long now = System.nanoTime();
            RemotingCommand response = done.getResponseCommand();
            boolean ok =
                response != null
                    && JSON.<AppendEntryResponse>parseObject(
                                response.getBody(), AppendEntryResponse.class)
                            .getCode()
                        == 200;
            if (!ok) refused.incrementAndGet();
            else if (now > begin && now <= end)
              latencyUs[acked.getAndIncrement()] = (int) ((now - start) / 1_000);
            slots.release();
          });
    }
    slots.tryAcquire(inflight, 6, TimeUnit.SECONDS);
    int n = acked.get();
    int[] sorted = Arrays.copyOf(latencyUs, n);
    Arrays.sort(sorted);
    System.out.printf(
        "{\"peer\":\"dledger\",\"inflight\":%d,\"bytes\":%s,\"acked_per_s\":%.0f,\"p50_ms\":%.2f,\"p99_ms\":%.2f,\"refused\":%d,\"note\":\"acknowledged before sync\"}%n",
        inflight,
        args[4],
        n / seconds,
        n == 0 ? -1 : sorted[n / 2] / 1e3,
        n == 0 ? -1 : sorted[(int) (n * 0.99)] / 1e3,
        refused.get());
    System.exit(0);
  }
}
