import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.bookkeeper.client.BookKeeperAdmin;
import org.apache.bookkeeper.client.api.BookKeeper;
import org.apache.bookkeeper.client.api.DigestType;
import org.apache.bookkeeper.client.api.LedgerEntries;
import org.apache.bookkeeper.client.api.LedgerEntry;
import org.apache.bookkeeper.client.api.ReadHandle;
import org.apache.bookkeeper.client.api.WriteHandle;
import org.apache.bookkeeper.conf.ClientConfiguration;
import org.apache.bookkeeper.conf.ServerConfiguration;
import org.apache.bookkeeper.server.EmbeddedServer;
import org.apache.bookkeeper.server.conf.BookieConfiguration;
import org.apache.distributedlog.DLSN;
import org.apache.distributedlog.DistributedLogConfiguration;
import org.apache.distributedlog.LogRecord;
import org.apache.distributedlog.LogRecordWithDLSN;
import org.apache.distributedlog.api.AsyncLogReader;
import org.apache.distributedlog.api.AsyncLogWriter;
import org.apache.distributedlog.api.namespace.Namespace;
import org.apache.distributedlog.api.namespace.NamespaceBuilder;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.server.ServerConfig;
import org.apache.zookeeper.server.ZooKeeperServerMain;

/**
 * Runs Apache BookKeeper and DistributedLog. Reads one command per line from standard input, and prints one line of JSON for each:
 * {"ok": ...} or {"error": "..."}. An object that a command opens stays open, under a name that the caller chooses.
 */
public class ApacheDriver {
  static final long SECONDS_MAX = 40;
  static final byte[] PASSWORD = "secret".getBytes(StandardCharsets.UTF_8);
  final Map<String, Object> open = new HashMap<>();
  final Map<String, Namespace> namespaces = new HashMap<>();
  final Map<String, BookKeeper> clients = new HashMap<>();

  public static void main(String[] args) throws Exception {
    ApacheDriver apache = new ApacheDriver();
    BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    System.out.println("{\"ok\":\"ready\"}");
    for (String line; (line = lines.readLine()) != null; ) {
      try {
        System.out.println("{\"ok\":" + apache.run(line.trim().split(" +")) + "}");
      } catch (Throwable error) {
        Throwable cause = error instanceof ExecutionException ? error.getCause() : error;
        System.out.println("{\"error\":" + text(cause.toString()) + "}");
      }
    }
    // The servers and clients have threads that never exit.
    Runtime.getRuntime().halt(0);
  }

  String run(String[] words) throws Exception {
    String name = words.length > 1 ? words[1] : "";
    switch (words[0]) {
      case "servers": return startServers(Path.of(name), Integer.parseInt(words[2]));
      case "zookeeper": startZookeeper(Path.of(name), Integer.parseInt(words[2])); return "true";
      case "bookie": return startBookie(Path.of(name), Integer.parseInt(words[2]), Integer.parseInt(words[3]), Boolean.parseBoolean(words[4]), Arrays.copyOfRange(words, 5, words.length));
      case "property": System.setProperty(name, words[2]); return "true";
      case "client": clients.put(name, BookKeeper.newBuilder(SecureDriver.with(new ClientConfiguration(), Arrays.copyOfRange(words, 2, words.length)).setMetadataServiceUri(name)).build()); return "true";
      case "zk-connect": open.put(name, SecureDriver.connect(words[2], Arrays.copyOfRange(words, 3, words.length))); return Boolean.toString(open.get(name) != null);
      case "zk-who": return SecureDriver.whoAmI((ZooKeeper) open.get(name));
      case "zk-create": return SecureDriver.createOwn((ZooKeeper) open.get(name), words[2]);
      case "zk-read": return SecureDriver.read((ZooKeeper) open.get(name), words[2]);
      case "subject": return SecureDriver.subject(name);
      case "stream-writer": return openStreamWriter(name, words[2], words[3], Arrays.copyOfRange(words, 4, words.length));
      case "write": return write((AsyncLogWriter) open.get(name), Long.parseLong(words[2]), Integer.parseInt(words[3]), Integer.parseInt(words[4]));
      case "end-stream": return text(await(((AsyncLogWriter) open.get(name)).markEndOfStream()));
      case "close-writer": return text(await(((AsyncLogWriter) open.remove(name)).asyncClose()));
      case "stream-reader": return openStreamReader(name, words[2], words[3], words.length > 4 ? DLSN.deserialize(words[4]) : DLSN.InitialDLSN);
      case "summary": return summarise(name, words[2]);
      case "read": return read((AsyncLogReader) open.get(name), Integer.parseInt(words[2]));
      case "create-ledger": return createLedger(name, words[2], DigestType.valueOf(words[3]));
      case "append": return append((WriteHandle) open.get(name), Integer.parseInt(words[2]), Integer.parseInt(words[3]), Integer.parseInt(words[4]));
      case "close-ledger": ((WriteHandle) open.remove(name)).close(); return "true";
      case "read-ledger": return readLedger(name, Long.parseLong(words[2]), DigestType.valueOf(words[3]), Boolean.parseBoolean(words[4]));
      case "name-ledger": open.put(words[2], open.remove(name)); return "true";
      case "tail-ledger": return tailLedger(name, Long.parseLong(words[2]), Integer.parseInt(words[3]));
      case "delete-ledger": await(client(name).newDeleteLedgerOp().withLedgerId(Long.parseLong(words[2])).execute()); return "true";
      default: throw new IllegalArgumentException("no command " + words[0]);
    }
  }

  /** Starts ZooKeeper on a port and three bookies on the next three, all in this process. */
  static String startServers(Path directory, int port) throws Exception {
    startZookeeper(directory, port);
    List<String> bookies = new ArrayList<>();
    for (int at = 1; at <= 3; at++) bookies.add(startBookie(directory.resolve("bookie-" + at), port + at, port, at == 1));
    return bookies.toString();
  }

  static void startZookeeper(Path directory, int port) throws Exception {
    ServerConfig zookeeper = new ServerConfig();
    zookeeper.parse(new String[] {Integer.toString(port), Files.createDirectories(directory.resolve("zookeeper")).toString(), "500"});
    Thread thread = new Thread(() -> {
      try {
        new ZooKeeperServerMain().runFromConfig(zookeeper);
      } catch (Exception error) {
        error.printStackTrace();
      }
    });
    thread.setDaemon(true);
    thread.start();
  }

  /** @param isFirst whether to format the cluster first. @return the bookie's id. */
  static String startBookie(Path directory, int port, int zookeeper, boolean isFirst, String... settings) throws Exception {
    ServerConfiguration conf = SecureDriver.with(new ServerConfiguration(), settings);
    conf.setMetadataServiceUri("zk+hierarchical://127.0.0.1:" + zookeeper + "/ledgers");
    conf.setBookiePort(port).setAdvertisedAddress("127.0.0.1").setAllowLoopback(true).setListeningInterface("lo");
    conf.setJournalDirName(directory + "/journal").setLedgerDirNames(new String[] {directory + "/ledgers"});
    conf.setDiskUsageThreshold(0.99f).setDiskUsageWarnThreshold(0.98f);
    if (isFirst && !BookKeeperAdmin.initNewCluster(conf)) throw new IllegalStateException("no new cluster");
    EmbeddedServer.builder(new BookieConfiguration(conf)).build().getLifecycleComponentStack().start();
    return text("127.0.0.1:" + port);
  }

  Namespace namespace(String uri, String[] settings) throws Exception {
    String key = uri + Arrays.toString(settings);
    if (!namespaces.containsKey(key)) {
      DistributedLogConfiguration conf = new DistributedLogConfiguration();
      for (String setting : settings) conf.setProperty(setting.split("=")[0], setting.split("=")[1]);
      namespaces.put(key, NamespaceBuilder.newBuilder().uri(URI.create(uri)).conf(conf).clientId("original").build());
    }
    return namespaces.get(key);
  }

  String openStreamWriter(String name, String uri, String stream, String[] settings) throws Exception {
    open.put(name, await(namespace(uri, settings).openLog(stream).openAsyncLogWriter()));
    return "true";
  }

  /** Writes records with transaction ids from `first` on. @return their DLSNs. */
  static String write(AsyncLogWriter writer, long first, int count, int bytes) throws Exception {
    List<CompletableFuture<DLSN>> written = new ArrayList<>();
    for (int at = 0; at < count; at++) written.add(writer.write(new LogRecord(first + at, payload(first + at, bytes))));
    List<String> places = new ArrayList<>();
    for (CompletableFuture<DLSN> one : written) places.add(place(await(one)));
    return places.toString();
  }

  String openStreamReader(String name, String uri, String stream, DLSN from) throws Exception {
    open.put(name, await(namespace(uri, new String[0]).openLog(stream).openAsyncLogReader(from)));
    return "true";
  }

  /** @return the number of records, the last DLSN, and the DLSNs that the synchronous reader delivers. */
  String summarise(String uri, String stream) throws Exception {
    try (var log = namespace(uri, new String[0]).openLog(stream); var reader = log.openLogReader(0L)) {
      List<String> places = new ArrayList<>();
      for (var record = reader.readNext(false); record != null; record = reader.readNext(false)) places.add(place(record.getDlsn()));
      return String.format("{\"count\":%d,\"last\":%s,\"all\":%s}", log.getLogRecordCount(), place(log.getLastDLSN()), places);
    }
  }

  static String read(AsyncLogReader reader, int count) throws Exception {
    List<String> records = new ArrayList<>();
    for (int at = 0; at < count; at++) {
      LogRecordWithDLSN record = await(reader.readNext());
      records.add(String.format("{\"txid\":\"%d\",\"dlsn\":%s,\"data\":\"%s\"}", record.getTransactionId(), place(record.getDlsn()), base64(record.getPayload())));
    }
    return records.toString();
  }

  BookKeeper client(String uri) throws Exception {
    if (!clients.containsKey(uri)) {
      ClientConfiguration conf = new ClientConfiguration();
      conf.setMetadataServiceUri(uri);
      clients.put(uri, BookKeeper.newBuilder(conf).build());
    }
    return clients.get(uri);
  }

  String createLedger(String name, String uri, DigestType digest) throws Exception {
    WriteHandle ledger = await(client(uri).newCreateLedgerOp().withEnsembleSize(3).withWriteQuorumSize(3).withAckQuorumSize(2)
        .withDigestType(digest).withPassword(PASSWORD).withCustomMetadata(Map.of("made-by", "original".getBytes(StandardCharsets.UTF_8))).execute());
    open.put(name, ledger);
    return text(ledger.getId());
  }

  /** @return the id of the last entry. */
  static String append(WriteHandle ledger, int first, int count, int bytes) throws Exception {
    List<CompletableFuture<Long>> appended = new ArrayList<>();
    for (int at = 0; at < count; at++) appended.add(ledger.appendAsync(payload(first + at, bytes)));
    long last = -1;
    for (CompletableFuture<Long> one : appended) last = await(one);
    return Long.toString(last);
  }

  /** All entries of a ledger up to its last add confirmed. */
  String readLedger(String uri, long id, DigestType digest, boolean recover) throws Exception {
    ReadHandle ledger = await(client(uri).newOpenLedgerOp().withLedgerId(id).withDigestType(digest).withPassword(PASSWORD).withRecovery(recover).execute());
    long last = recover ? ledger.getLastAddConfirmed() : await(ledger.readLastAddConfirmedAsync());
    List<String> entries = new ArrayList<>();
    if (last >= 0)
      try (LedgerEntries read = await(ledger.readAsync(0, last))) {
        for (LedgerEntry entry : read) entries.add(text(base64(entry.getEntryBytes())));
      }
    ledger.close();
    return entries.toString();
  }

  /** Follows a ledger that is being written, from its first entry. */
  String tailLedger(String uri, long id, int count) throws Exception {
    ReadHandle ledger = await(client(uri).newOpenLedgerOp().withLedgerId(id).withDigestType(DigestType.CRC32C).withPassword(PASSWORD).withRecovery(false).execute());
    List<String> entries = new ArrayList<>();
    while (entries.size() < count) {
      long next = entries.size();
      if (ledger.getLastAddConfirmed() < next) await(ledger.readLastAddConfirmedAndEntryAsync(next, 1_000, false)).close();
      if (ledger.getLastAddConfirmed() < next) continue;
      try (LedgerEntries read = await(ledger.readAsync(next, next))) {
        for (LedgerEntry entry : read) entries.add(text(base64(entry.getEntryBytes())));
      }
    }
    ledger.close();
    return entries.toString();
  }

  /** The number, padded with dots. */
  static byte[] payload(long number, int bytes) {
    byte[] digits = Long.toString(number).getBytes(StandardCharsets.UTF_8);
    byte[] payload = Arrays.copyOf(digits, Math.max(bytes, digits.length));
    Arrays.fill(payload, digits.length, payload.length, (byte) '.');
    return payload;
  }

  static <T> T await(CompletableFuture<T> future) throws ExecutionException, InterruptedException, TimeoutException {
    return future.get(SECONDS_MAX, TimeUnit.SECONDS);
  }

  static String place(DLSN dlsn) {
    return "[" + dlsn.getLogSegmentSequenceNo() + "," + dlsn.getEntryId() + "," + dlsn.getSlotId() + "]";
  }

  static String base64(byte[] bytes) {
    return Base64.getEncoder().encodeToString(bytes);
  }

  static String text(Object value) {
    return '"' + String.valueOf(value).replace("\\", "\\\\").replace("\"", "\\\"").replaceAll("\\p{Cntrl}", " ") + '"';
  }
}
