import io.openmessaging.storage.dledger.DLedgerConfig;
import io.openmessaging.storage.dledger.DLedgerServer;

/**
 * Usage: DledgerNode GROUP ID PEERS DIRECTORY. Runs one DLedger process.
 */
public class DledgerNode {
  public static void main(String[] args) throws Exception {
    DLedgerConfig config = new DLedgerConfig();
    config.setGroup(args[0]);
    config.setSelfId(args[1]);
    config.setPeers(args[2]);
    config.setStoreBaseDir(args[3]);
    // By default the leader sends each entry in a request of its own.
    config.setEnableBatchPush(true);
    config.setMaxBatchPushSize(64 * 1024);
    new DLedgerServer(config).startup();
    Thread.sleep(Long.MAX_VALUE);
  }
}
