import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.internals.AppInfoParser;
import org.apache.kafka.common.utils.internals.Exit;
import org.apache.kafka.coordinator.group.GroupCoordinatorRecordSerde;
import org.apache.kafka.tools.ConfigCommand;
import org.apache.kafka.tools.FeatureCommand;
import org.apache.kafka.tools.GroupsCommand;
import org.apache.kafka.tools.consumer.ConsoleConsumer;
import org.apache.kafka.tools.consumer.group.ConsumerGroupCommand;

/** Calls the main methods of Kafka's tools, as their shell scripts do, in one JVM, and checks what they print. */
public final class Tools {
  private interface Main {
    void run(String[] args) throws Exception;
  }

  private static final Map<String, Main> TOOLS = Map.of(
      "kafka-features", FeatureCommand::main, "kafka-configs", ConfigCommand::main, "kafka-groups", GroupsCommand::main,
      "kafka-consumer-groups", ConsumerGroupCommand::main, "kafka-console-consumer", ConsoleConsumer::main);

  private static final class Exited extends Error {}

  private static String bootstrap;
  private static Integer exitCode;
  private static int commands, failures;

  public static void main(String[] args) throws Exception {
    long begin = System.nanoTime();
    bootstrap = args[0];
    Exit.setShutdownHookAdder((name, hook) -> {});
    Exit.setExitProcedure((code, message) -> {
      exitCode = exitCode == null ? code : exitCode;
      throw new Exited();
    });
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
        var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", bootstrap), new StringSerializer(), new StringSerializer())) {
      admin.createTopics(List.of(new NewTopic("orders", 2, (short) 1))).all().get();
      for (int i = 0; i < 10; i++) {
        producer.send(new ProducerRecord<>("orders", i % 2, null, "order-" + i)).get();
      }
    }
    features();
    configs();
    quotas();
    groups();
    offsetsTopic();
    System.out.printf("client kafka-tools %s: %s (%.1fs) %d commands%n", AppInfoParser.getVersion(),
        failures == 0 ? "ok" : "FAILED " + failures + " checks", (System.nanoTime() - begin) / 1e9, commands);
    System.exit(failures == 0 ? 0 : 1);
  }

  private static void features() {
    String level = "chronik.level .*FinalizedVersionLevel: ";
    ok("kafka-features describe", level + 4);
    fails("kafka-configs --alter --entity-type users --entity-name ann --add-config producer_byte_rate=1000", "chronik cluster features upgrade");
    ok("kafka-features upgrade --feature group.version=1 --dry-run", "can be upgraded to 1");
    ok("kafka-features describe", level + 4);
    ok("kafka-features upgrade --feature group.version=1", "was upgraded to 1");
    ok("kafka-features describe", level + 5, "group.version .*FinalizedVersionLevel: 1", "transaction.version .*FinalizedVersionLevel: 2");
    fails("kafka-features downgrade --feature group.version=0", "Could not downgrade");
    fails("kafka-features upgrade --feature chronik.level=999", "Could not upgrade");
  }

  private static void configs() {
    String cluster = "--entity-type brokers --entity-default", broker = "--entity-type brokers --entity-name 1", group = "--entity-type groups --entity-name g";
    String topic = "--entity-type topics --entity-name orders", logger = "--entity-type broker-loggers --entity-name 1";
    ok("kafka-configs --alter " + cluster + " --add-config log.retention.ms=86400000,log.cleaner.backoff.ms=20000");
    ok("kafka-configs --describe " + cluster, "log.retention.ms=86400000 .*DYNAMIC_DEFAULT_BROKER_CONFIG:log.retention.ms=86400000");
    ok("kafka-configs --describe --entity-type topics --entity-name orders --all", " retention.ms=86400000 .*DYNAMIC_DEFAULT_BROKER_CONFIG");
    ok("kafka-configs --alter " + broker + " --add-config log.cleaner.backoff.ms=30000");
    ok("kafka-configs --describe " + broker,
        "DYNAMIC_BROKER_CONFIG:log.cleaner.backoff.ms=30000, DYNAMIC_DEFAULT_BROKER_CONFIG:log.cleaner.backoff.ms=20000");
    ok("kafka-configs --alter " + broker + " --delete-config log.cleaner.backoff.ms");
    ok("kafka-configs --describe --all " + broker, " log.cleaner.backoff.ms=20000 ");
    fails("kafka-configs --alter " + cluster + " --add-config log.retention.ms=soon", "log.retention.ms");
    ok("kafka-configs --alter " + topic + " --add-config retention.ms=3600000,cleanup.policy=[compact,delete]");
    ok("kafka-configs --describe " + topic, "DYNAMIC_TOPIC_CONFIG:retention.ms=3600000, DYNAMIC_DEFAULT_BROKER_CONFIG:log.retention.ms=86400000");
    ok("kafka-configs --alter " + topic + " --delete-config retention.ms,cleanup.policy");
    ok("kafka-configs --describe --entity-type brokers", "log.retention.ms=86400000");
    ok("kafka-configs --alter " + logger + " --add-config root=DEBUG");
    ok("kafka-configs --describe " + logger, "root=DEBUG");
    fails("kafka-configs --alter " + logger + " --add-config root=LOUD", "LOUD");
    ok("kafka-configs --alter " + logger + " --add-config root=INFO");
    ok("kafka-configs --alter " + group + " --add-config consumer.session.timeout.ms=50000");
    fails("kafka-configs --alter " + group + " --add-config consumer.session.timeout.ms=1", "consumer.session.timeout.ms");
    ok("kafka-configs --describe " + group, "consumer.session.timeout.ms=50000 .*DYNAMIC_GROUP_CONFIG");
    ok("kafka-configs --describe --entity-type groups", "consumer.session.timeout.ms=50000");
    ok("kafka-configs --alter " + group + " --delete-config consumer.session.timeout.ms");
    ok("kafka-configs --describe --all " + group, "consumer.session.timeout.ms=45000");
  }

  private static void quotas() {
    for (String[] quota : new String[][] {
      {"--entity-type users --entity-name ann", "producer_byte_rate"},
      {"--entity-type users --entity-default", "controller_mutation_rate"},
      {"--entity-type clients --entity-name app", "consumer_byte_rate"},
      {"--entity-type users --entity-name ann --entity-type clients --entity-default", "request_percentage"},
      {"--entity-type ips --entity-name 192.0.2.1", "connection_creation_rate"},
      {"--entity-type ips --entity-default", "connection_creation_rate"},
    }) {
      ok("kafka-configs --alter " + quota[0] + " --add-config " + quota[1] + "=5000");
      ok("kafka-configs --describe " + quota[0], quota[1] + "=5000");
      ok("kafka-configs --alter " + quota[0] + " --delete-config " + quota[1]);
      ok("kafka-configs --describe " + quota[0], "(?s)\\A(?!.*=5000)");
    }
    ok("kafka-configs --alter --entity-type users --entity-name bob --add-config SCRAM-SHA-256=[password=a-long-secret]");
    ok("kafka-configs --alter --entity-type users --entity-name bob --add-config consumer_byte_rate=7000");
    ok("kafka-configs --describe --entity-type users", "'bob' are consumer_byte_rate=7000", "'bob' are SCRAM-SHA-256");
    fails("kafka-configs --alter --entity-type users --entity-name ann --add-config producer_byte_rate=-1", "InvalidRequestException");
  }

  private static void groups() {
    for (String type : List.of("classic", "consumer")) {
      String name = "of-" + type, tool = "kafka-consumer-groups --group " + name, reset = tool + " --reset-offsets --topic orders --to-offset 2 --execute";
      try (var member = consumer(Map.of("group.id", name, "group.protocol", type, "client.id", "app"))) {
        if (type.equals("consumer")) {
          member.subscribe(new SubscriptionPattern("ord.*"));
        } else {
          member.subscribe(List.of("orders"));
        }
        for (int read = 0; read < 10; ) {
          read += member.poll(Duration.ofMillis(100)).count();
        }
        member.commitSync();
        ok("kafka-groups --list", "(?i)" + name + " +" + type + " +consumer");
        ok("kafka-consumer-groups --list --type " + type + " --state stable", "(?i)" + name + " +" + type + " +Stable");
        ok(tool + " --describe", name + " +orders +1 +5 +5 +0 +\\S+ +\\S+ +app");
        ok(tool + " --describe --members --verbose", "app +2 .*orders:0,1");
        ok(tool + " --describe --state --verbose", "(range|uniform) +Stable");
        ok(reset, "can only be reset if the group .* is inactive");
        ok(tool + " --delete", "GroupNotEmptyException");
        ok(tool + " --delete-offsets --topic orders", "subscribed");
      }
      ok(reset, name + " +orders +0 +2");
      ok("kafka-console-consumer --topic orders --max-messages 6 --group " + name + " --command-property group.protocol=" + type,
          "order-4", "order-9", "(?s)\\A(?!.*order-3)");
      ok(tool + " --delete-offsets --topic orders:0", "orders +0 +Successful");
      ok(tool + " --delete", "was successful");
      ok("kafka-groups --list", "(?s)\\A(?!.*" + name + ")");
    }
  }

  /** Kafka has formatters for offsets and classic groups. Its coordinator's decoder reads the other records. */
  private static void offsetsTopic() {
    var partition = new TopicPartition("__consumer_offsets", 0);
    Set<Short> types = new TreeSet<>();
    int count = 0;
    try (var reader = consumer(Map.of())) {
      reader.assign(List.of(partition));
      for (long end = reader.endOffsets(List.of(partition)).get(partition); reader.position(partition) < end; ) {
        for (var r : reader.poll(Duration.ofMillis(100))) {
          var decoded = new GroupCoordinatorRecordSerde().deserialize(ByteBuffer.wrap(r.key()), r.value() == null ? null : ByteBuffer.wrap(r.value()));
          types.add(decoded.key().apiKey());
          count++;
        }
      }
    }
    check("record types", true, types.toString(), "1, 2, 3, (4, )?5, 6, 7, 8, 16");
    String read = "kafka-console-consumer --topic __consumer_offsets --partition 0 --offset earliest --max-messages " + count
        + " --formatter org.apache.kafka.tools.consumer.";
    ok(read + "OffsetsMessageFormatter", "\"group\":\"of-consumer\",\"topic\":\"orders\",\"partition\":1.*\"offset\":5");
    ok(read + "GroupMetadataMessageFormatter", "\"group\":\"of-classic\".*\"protocol\":\"range\"");
  }

  private static KafkaConsumer<byte[], byte[]> consumer(Map<String, Object> settings) {
    var all = new HashMap<>(settings);
    all.putAll(Map.of("bootstrap.servers", bootstrap, "auto.offset.reset", "earliest", "enable.auto.commit", false));
    return new KafkaConsumer<>(all, new ByteArrayDeserializer(), new ByteArrayDeserializer());
  }

  private static void ok(String line, String... patterns) {
    String output = run(line);
    check(line, exitCode == 0, output, patterns);
  }

  private static void fails(String line, String... patterns) {
    String output = run(line);
    check(line, exitCode != 0, output, patterns);
  }

  private static void check(String what, boolean passed, String output, String... patterns) {
    if (!passed || !List.of(patterns).stream().allMatch(p -> Pattern.compile(p).matcher(output).find())) {
      failures++;
      System.out.printf("%s: exit code %d, expected output %s, got:%n%.2000s%n", what, exitCode, List.of(patterns), output);
    }
  }

  /** Runs a command line, sets exitCode, and returns both output streams. */
  private static String run(String line) {
    List<String> args = new ArrayList<>(List.of(line.split(" ")));
    Main tool = TOOLS.get(args.remove(0));
    args.addAll(0, List.of("--bootstrap-server", bootstrap));
    PrintStream out = System.out, err = System.err;
    var output = new ByteArrayOutputStream();
    System.setOut(new PrintStream(output, true));
    System.setErr(System.out);
    commands++;
    exitCode = null;
    try {
      tool.run(args.toArray(String[]::new));
      exitCode = exitCode == null ? 0 : exitCode;
    } catch (Exited e) {
      // exitCode is set
    } catch (Exception e) {
      e.printStackTrace();
      exitCode = 1;
    } finally {
      System.setOut(out);
      System.setErr(err);
    }
    return output.toString();
  }
}
