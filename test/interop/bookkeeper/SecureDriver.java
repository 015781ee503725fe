import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.bookkeeper.conf.AbstractConfiguration;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.client.ZKClientConfig;
import org.apache.zookeeper.data.ACL;
import org.apache.zookeeper.data.ClientInfo;

/** The commands of ApacheDriver for TLS and logins. Settings are words of the form key=value. */
final class SecureDriver {
  static <T extends AbstractConfiguration<T>> T with(T conf, String[] settings) {
    for (String setting : settings) conf.setProperty(setting.split("=", 2)[0], setting.split("=", 2)[1]);
    return conf;
  }

  /** Opens a ZooKeeper session. @return the client, or null if its login fails. */
  static ZooKeeper connect(String servers, String[] settings) throws Exception {
    ZKClientConfig conf = new ZKClientConfig();
    conf.setProperty(ZKClientConfig.ENABLE_CLIENT_SASL_KEY, "false");
    for (String setting : settings) conf.setProperty(setting.split("=", 2)[0], setting.split("=", 2)[1]);
    KeeperState ready = conf.isSaslClientEnabled() ? KeeperState.SaslAuthenticated : KeeperState.SyncConnected;
    CompletableFuture<Boolean> admitted = new CompletableFuture<>();
    ZooKeeper client = new ZooKeeper(servers, 30_000, event -> {
      if (event.getState() == ready || event.getState() == KeeperState.AuthFailed) admitted.complete(event.getState() == ready);
    }, conf);
    if (ApacheDriver.await(admitted)) return client;
    client.close();
    return null;
  }

  static String whoAmI(ZooKeeper client) throws Exception {
    List<String> identities = new ArrayList<>();
    for (ClientInfo info : client.whoAmI()) identities.add(ApacheDriver.text(info.getAuthScheme() + ":" + info.getUser()));
    return identities.toString();
  }

  /** Creates a znode that only the client's identities may access. @return its ACL. */
  static String createOwn(ZooKeeper client, String path) throws Exception {
    client.create(path, "own".getBytes(StandardCharsets.UTF_8), ZooDefs.Ids.CREATOR_ALL_ACL, CreateMode.PERSISTENT);
    List<String> ids = new ArrayList<>();
    for (ACL entry : client.getACL(path, null)) ids.add(ApacheDriver.text(entry.getId().getScheme() + ":" + entry.getId().getId()));
    return ids.toString();
  }

  /** @return the name of the result code. */
  static String read(ZooKeeper client, String path) throws Exception {
    try {
      client.getData(path, false, null);
      return ApacheDriver.text(KeeperException.Code.OK);
    } catch (KeeperException error) {
      return ApacheDriver.text(error.code());
    }
  }

  /** The name that Apache ZooKeeper gives the holder of a certificate. */
  static String subject(String file) throws Exception {
    try (var input = new java.io.FileInputStream(file)) {
      var certificate = (java.security.cert.X509Certificate) java.security.cert.CertificateFactory.getInstance("X.509").generateCertificate(input);
      return ApacheDriver.text(certificate.getSubjectX500Principal().getName());
    }
  }
}
