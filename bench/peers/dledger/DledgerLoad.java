import com.alibaba.fastjson.JSON;
import io.openmessaging.storage.dledger.protocol.*;
import java.util.concurrent.CompletableFuture;
import org.apache.rocketmq.remoting.netty.*;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;

/**
 * Usage: DledgerLoad GROUP PEERS. Appends asynchronously to the leader as Turns requests.
 */
public class DledgerLoad {
  static final NettyRemotingClient client = new NettyRemotingClient(new NettyClientConfig(), null);

  static RemotingCommand request(DLedgerRequestCode code, Object body) {
    RemotingCommand command = RemotingCommand.createRequestCommand(code.getCode(), null);
    command.setBody(JSON.toJSONBytes(body));
    return command;
  }

  static String leader(String group, String[] peers) throws Exception {
    for (int attempt = 0; attempt < 600; attempt++, Thread.sleep(100))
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
    String address = leader.substring(leader.indexOf('-') + 1);
    Turns.serve(
        payload -> {
          AppendEntryRequest append = new AppendEntryRequest();
          append.setGroup(args[0]);
          append.setRemoteId(leader.substring(0, leader.indexOf('-')));
          append.setBody(payload);
          CompletableFuture<Void> acked = new CompletableFuture<>();
          client.invokeAsync(
              address,
              request(DLedgerRequestCode.APPEND, append),
              5_000,
              done -> {
                if (isSuccess(done.getResponseCommand())) acked.complete(null);
                else acked.completeExceptionally(new IllegalStateException("refused"));
              });
          return acked;
        },
        () -> "{}");
  }

  static boolean isSuccess(RemotingCommand response) {
    if (response == null) return false;
    AppendEntryResponse body = JSON.parseObject(response.getBody(), AppendEntryResponse.class);
    return body.getCode() == 200;
  }
}
