import java.io.*;
import java.nio.file.*;
import java.util.*;
import java.util.regex.Pattern;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.*;
import org.apache.rocketmq.client.producer.*;
import org.apache.rocketmq.common.message.*;
import org.apache.rocketmq.tools.command.MQAdminStartup;

/**
 * Runs commands.txt with Apache's mqadmin, and reports every other command as skipped. Arguments:
 * the name servers, a leader's address, and this folder.
 */
public class AdminChecks extends MQAdminStartup {
  static final int TIMEOUT_MS = 30_000;
  static final Pattern EXCEPTION = Pattern.compile(".*\\.\\w+Exception.*");

  public static void main(String[] args) {
    try {
      runAll(args[0], args[1], args[2]);
    } catch (Exception error) {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    }
    Harness.finish();
  }

  static void runAll(String nameServers, String broker, String folder) throws Exception {
    String client = startConsumer(nameServers);
    SendResult last = sendMessages(nameServers);
    // The clients report offsets and traces in the background.
    Thread.sleep(12_000);
    initCommand();
    Set<String> untested = new TreeSet<>();
    for (var command : SUB_COMMANDS) untested.add(command.commandName());
    String script =
        Files.readString(Path.of(folder, "commands.txt"))
            .replace("$OFFSET_ID", last.getOffsetMsgId())
            .replace("$ID", last.getMsgId())
            .replace("$BROKER", broker)
            .replace("$CLIENT", client)
            .replace("$FOLDER", folder)
            .replace("$WORK", System.getProperty("user.home"));
    for (String line : script.split("\n")) {
      if (line.startsWith("#")) continue;
      String[] parts = line.split(" => ");
      String[] words = (parts[0] + " -n " + nameServers).split(" ");
      untested.remove(words[0]);
      if (parts.length == 1) Harness.request(line).get();
      else Harness.check(parts[0], 120, () -> run(words, Pattern.compile(parts[1])));
    }
    for (String name : untested) System.out.println("SKIP " + name);
  }

  /** Returns its client id. */
  static String startConsumer(String nameServers) throws Exception {
    var consumer = new DefaultMQPushConsumer("adm-group", true, null);
    consumer.setNamesrvAddr(nameServers);
    consumer.setMqClientApiTimeout(TIMEOUT_MS);
    consumer.subscribe("adm", "*");
    consumer.registerMessageListener(
        (MessageListenerConcurrently)
            (messages, context) -> ConsumeConcurrentlyStatus.CONSUME_SUCCESS);
    consumer.start();
    return consumer.buildMQClientId();
  }

  /** Sends to every queue, and last to broker-a. */
  static SendResult sendMessages(String nameServers) throws Exception {
    var producer = new DefaultMQProducer("adm-producer", true, null);
    producer.setNamesrvAddr(nameServers);
    producer.setMqClientApiTimeout(TIMEOUT_MS);
    producer.setSendMsgTimeout(TIMEOUT_MS);
    producer.start();
    SendResult last = null;
    for (int i = 0; i < 32; i++) {
      var queue = new MessageQueue("adm", i < 16 ? "broker-b" : "broker-a", i % 4);
      last = producer.send(new Message("adm", "tag", "key" + i, ("body" + i).getBytes()), queue);
    }
    return last;
  }

  /** mqadmin has no exit code: it prints its exceptions. */
  static void run(String[] words, Pattern expected) throws Exception {
    PrintStream out = System.out, err = System.err;
    var output = new ByteArrayOutputStream();
    System.setOut(new PrintStream(output, true));
    System.setErr(System.out);
    try {
      var command = new Thread(() -> main0(words, null));
      command.start();
      if (!words[0].equals("clusterRT")) command.join();
      while (command.isAlive() && !expected.matcher(output.toString()).find()) command.join(100);
    } finally {
      System.setOut(out);
      System.setErr(err);
    }
    String text = output.toString().replaceAll("(?m)^\\s+at .*\n", "").replace('\n', ' ');
    Harness.require(!EXCEPTION.matcher(text).matches() && expected.matcher(text).find(), text);
  }
}
