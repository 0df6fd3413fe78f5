import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndTimestamp;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * The client checklist with Apache Kafka's own Java client. It exits non-zero
 * with one sentence at the first thing that is not as it must be.
 */
public final class Check {
  private static final int PARTITIONS = 3;
  private static final int RECORDS = 200;
  private static final Duration STEP = Duration.ofSeconds(60);
  private static final int SURVIVE = 6000;
  private static final String BOOTSTRAP = System.getenv("BOOTSTRAP");
  private static final short FACTOR = Short.parseShort(System.getenv().getOrDefault("FACTOR", "1"));
  private static final String FAULT = System.getenv("FAULT");

  /** What is produced and must come back. */
  record Row(int partition, String key, String value) {}

  /** A step did not show what it must show. */
  static final class Failed extends RuntimeException {
    Failed(String sentence) {
      super(sentence);
    }
  }

  /** A step of the checklist. */
  interface Step<T> {
    T run() throws Exception;
  }

  public static void main(String[] args) {
    long began = System.nanoTime();
    String version = version();
    try {
      checklist();
    } catch (Exception e) {
      if (!(e instanceof Failed)) {
        e.printStackTrace();
      }
      System.err.printf("client kafka-clients (Java) %s: FAILED %s%n", version, e.getMessage());
      System.exit(1);
    }
    System.out.printf("client kafka-clients (Java) %s: ok (%.1fs)%n", version, (System.nanoTime() - began) / 1e9);
    System.exit(0);
  }

  /** The version the client's jar gives itself. */
  private static String version() {
    Properties p = new Properties();
    try (InputStream in = Check.class.getResourceAsStream("/kafka/kafka-version.properties")) {
      p.load(in);
    } catch (IOException | NullPointerException e) {
      return "unknown";
    }
    return p.getProperty("version", "unknown");
  }

  /** How brokers are reached. SECURED.properties says it for those that ask who it is. */
  static Properties connection() {
    Properties p = new Properties();
    String secured = System.getenv("SECURED");
    if (secured != null && !secured.isEmpty()) {
      try (InputStream in = Files.newInputStream(Path.of(secured + ".properties"))) {
        p.load(in);
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
    p.put("bootstrap.servers", BOOTSTRAP);
    return p;
  }

  private static void checklist() throws Exception {
    String tag = ProcessHandle.current().pid() + "-" + System.currentTimeMillis();
    String topic = "ci-java-" + tag;
    String group = "ci-group-java-" + tag;
    Properties p = connection();
    try (Admin admin = Admin.create(p)) {
      step("create", () -> admin.createTopics(List.of(new NewTopic(topic, PARTITIONS, FACTOR))).all().get(30, TimeUnit.SECONDS));
      List<Row> want = new ArrayList<>();
      for (String codec : List.of("none", "gzip", "snappy", "lz4", "zstd")) {
        for (boolean idempotent : new boolean[] {false, true}) {
          String name = idempotent ? codec + "-idempotent" : codec;
          List<Row> rows = rows(name, RECORDS);
          step("produce " + name, () -> produce(topic, rows, codec, idempotent));
          want.addAll(rows);
        }
      }
      step("stored as sent", () -> stored(topic, want.size()));
      step("consume from the start", () -> compare(want, read(topic, Map.of(), want.size())));
      step("group of two members", () -> new Room(topic, group).run(want));
      Thread.sleep(10); // timestamps are whole milliseconds: the cut must lie after those before it
      long cut = System.currentTimeMillis();
      List<Row> more = rows("more", 30);
      step("resume from the commit", () -> {
        produce(topic, more, "none", false);
        return resume(topic, group, more);
      });
      step("seek by timestamp", () -> seek(topic, cut, want, more));
      step("copy in transactions", () -> {
        String copy = topic + "-copy";
        admin.createTopics(List.of(new NewTopic(copy, PARTITIONS, FACTOR))).all().get(30, TimeUnit.SECONDS);
        int count = want.size() + more.size();
        Map<String, Integer> seen = Copier.run(topic, copy, PARTITIONS, count, STEP);
        must(seen.size() == count, String.format("%d of %d records are there", seen.size(), count));
        must(seen.values().stream().allMatch(n -> n == 1), "some records are there twice");
        return admin.deleteTopics(List.of(copy)).all().get(30, TimeUnit.SECONDS);
      });
      if (FAULT != null && !FAULT.isEmpty()) {
        step("kill -9 of brokers", () -> survive(admin, topic + "-survive"));
      }
      step("delete", () -> {
        admin.deleteTopics(List.of(topic)).all().get(30, TimeUnit.SECONDS);
        long end = System.nanoTime() + STEP.toNanos();
        while (admin.listTopics().names().get(30, TimeUnit.SECONDS).contains(topic)) {
          must(System.nanoTime() < end, "the topic is still listed");
          Thread.sleep(50);
        }
        return null;
      });
    }
  }

  private static <T> T step(String name, Step<T> call) {
    long began = System.nanoTime();
    try {
      T result = call.run();
      System.out.printf("  %s: %.2fs%n", name, (System.nanoTime() - began) / 1e9);
      return result;
    } catch (Failed e) {
      throw new Failed(name + ": " + e.getMessage());
    } catch (Exception e) {
      e.printStackTrace();
      throw new Failed(name + ": " + e);
    }
  }

  private static void must(boolean condition, String sentence) {
    if (!condition) {
      throw new Failed(sentence);
    }
  }

  private static List<Row> rows(String tag, int count) {
    List<Row> rows = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      rows.add(new Row(i % PARTITIONS, "k-" + i, String.format("%s-%06d-%s", tag, i, "x".repeat(64))));
    }
    return rows;
  }

  private static List<Row> only(List<Row> rows, int partition) {
    return rows.stream().filter(r -> r.partition() == partition).toList();
  }

  private static Void compare(List<Row> want, List<Row> got) {
    for (int p = 0; p < PARTITIONS; p++) {
      List<Row> w = only(want, p);
      List<Row> g = only(got, p);
      must(w.size() == g.size(), String.format("partition %d has %d records, %d were produced", p, g.size(), w.size()));
      for (int i = 0; i < w.size(); i++) {
        must(w.get(i).equals(g.get(i)), String.format("partition %d, record %d is %s, %s was produced", p, i, g.get(i), w.get(i)));
      }
    }
    return null;
  }

  private static Void produce(String topic, List<Row> rows, String codec, boolean idempotent) throws Exception {
    Properties p = connection();
    p.put("compression.type", codec);
    p.put("enable.idempotence", idempotent);
    p.put("acks", "all");
    p.put("linger.ms", 5);
    p.put("max.in.flight.requests.per.connection", idempotent ? 5 : 1);
    p.put("key.serializer", StringSerializer.class.getName());
    p.put("value.serializer", StringSerializer.class.getName());
    try (KafkaProducer<String, String> producer = new KafkaProducer<>(p)) {
      List<Future<RecordMetadata>> sent = new ArrayList<>();
      for (Row r : rows) {
        sent.add(producer.send(new ProducerRecord<>(topic, r.partition(), r.key(), r.value())));
      }
      producer.flush();
      for (Future<RecordMetadata> f : sent) {
        f.get(30, TimeUnit.SECONDS);
      }
    }
    return null;
  }

  /** The batches of the topic must have the codecs and producer ids that their records name. */
  private static Void stored(String topic, int count) throws Exception {
    Process check = new ProcessBuilder(System.getenv("GOCLIENTS"), "topic", "stored", topic, String.valueOf(count)).start();
    String error = new String(check.getErrorStream().readAllBytes(), StandardCharsets.UTF_8).strip();
    must(check.waitFor() == 0, error);
    return null;
  }

  /** Produces and reads while FAULT kills one broker after the other: everything acknowledged must come back, once and in order. */
  private static Void survive(Admin admin, String topic) throws Exception {
    admin.createTopics(List.of(new NewTopic(topic, PARTITIONS, FACTOR))).all().get(30, TimeUnit.SECONDS);
    List<Row> want = rows("survive", SURVIVE);
    CompletableFuture<List<Row>> got = CompletableFuture.supplyAsync(() -> read(topic, Map.of(), want.size()));
    Properties p = connection();
    p.put("acks", "all");
    p.put("key.serializer", StringSerializer.class.getName());
    p.put("value.serializer", StringSerializer.class.getName());
    try (KafkaProducer<String, String> producer = new KafkaProducer<>(p)) {
      List<Future<RecordMetadata>> sent = new ArrayList<>();
      for (Row r : want) {
        sent.add(producer.send(new ProducerRecord<>(topic, r.partition(), r.key(), r.value())));
        if (sent.size() == SURVIVE / 4) {
          producer.flush();
        }
        if (sent.size() >= SURVIVE / 2 && sent.size() % (SURVIVE / 8) == 0) {
          must(new ProcessBuilder("sh", "-c", FAULT).inheritIO().start().waitFor() == 0, "the fault failed");
        }
      }
      producer.flush();
      for (Future<RecordMetadata> f : sent) {
        f.get(30, TimeUnit.SECONDS);
      }
    }
    return compare(want, got.get(STEP.toSeconds(), TimeUnit.SECONDS));
  }

  private static KafkaConsumer<String, String> consumer(String group) {
    Properties p = connection();
    if (group != null) {
      p.put("group.id", group);
    }
    p.put("auto.offset.reset", "earliest");
    p.put("enable.auto.commit", false);
    p.put("session.timeout.ms", 10000);
    p.put("heartbeat.interval.ms", 500);
    p.put("key.deserializer", StringDeserializer.class.getName());
    p.put("value.deserializer", StringDeserializer.class.getName());
    return new KafkaConsumer<>(p);
  }

  private static List<Row> poll(KafkaConsumer<String, String> c, int ms) {
    List<Row> out = new ArrayList<>();
    for (ConsumerRecord<String, String> r : c.poll(Duration.ofMillis(ms))) {
      out.add(new Row(r.partition(), r.key(), r.value()));
    }
    return out;
  }

  private static List<Row> pollUntil(KafkaConsumer<String, String> c, int count) {
    List<Row> got = new ArrayList<>();
    long end = System.nanoTime() + STEP.toNanos();
    while (got.size() < count) {
      got.addAll(poll(c, 200));
      must(System.nanoTime() < end, got.size() + " of " + count + " records, then silence");
    }
    got.addAll(poll(c, 300));
    return got;
  }

  private static List<TopicPartition> partitions(String topic) {
    List<TopicPartition> out = new ArrayList<>();
    for (int p = 0; p < PARTITIONS; p++) {
      out.add(new TopicPartition(topic, p));
    }
    return out;
  }

  private static List<Row> read(String topic, Map<TopicPartition, Long> starts, int count) {
    try (KafkaConsumer<String, String> c = consumer(null)) {
      c.assign(partitions(topic));
      c.seekToBeginning(partitions(topic));
      starts.forEach(c::seek);
      return pollUntil(c, count);
    }
  }

  private static Void resume(String topic, String group, List<Row> more) {
    try (KafkaConsumer<String, String> c = consumer(group)) {
      c.subscribe(List.of(topic));
      List<Row> got = pollUntil(c, more.size());
      c.commitSync();
      return compare(more, got);
    }
  }

  private static Void seek(String topic, long cut, List<Row> want, List<Row> more) {
    Map<TopicPartition, Long> times = new HashMap<>();
    partitions(topic).forEach(tp -> times.put(tp, cut));
    Map<TopicPartition, Long> starts = new HashMap<>();
    try (KafkaConsumer<String, String> c = consumer(null)) {
      Map<TopicPartition, OffsetAndTimestamp> found = c.offsetsForTimes(times);
      for (TopicPartition tp : partitions(topic)) {
        long right = only(want, tp.partition()).size();
        OffsetAndTimestamp at = found.get(tp);
        must(at != null && at.offset() == right, tp + " answered " + at + ", offset " + right + " is right");
        starts.put(tp, at.offset());
      }
    }
    return compare(more, read(topic, starts, more.size()));
  }

  /** Two members of a group: the second joins when the first owns everything; both read what follows. */
  private static final class Room {
    private final String topic;
    private final String group;
    private final List<List<Row>> seen = List.of(new ArrayList<>(), new ArrayList<>());
    private final List<Set<Integer>> owned = List.of(new TreeSet<>(), new TreeSet<>());
    private volatile boolean stop;
    private Throwable error;

    Room(String topic, String group) {
      this.topic = topic;
      this.group = group;
    }

    Void run(List<Row> want) throws Exception {
      Thread first = start(0);
      until("the first member owns every partition", () -> owned.get(0).size() == PARTITIONS);
      Thread second = start(1);
      until("both members own a share", () -> {
        Set<Integer> all = new HashSet<>(owned.get(0));
        all.addAll(owned.get(1));
        return !owned.get(0).isEmpty() && !owned.get(1).isEmpty() && all.size() == PARTITIONS
            && owned.get(0).size() + owned.get(1).size() == PARTITIONS;
      });
      List<Row> shared = rows("shared", 60);
      want.addAll(shared);
      produce(topic, shared, "none", false);
      until("all records are seen by the two", () -> all().size() >= want.size()
          && seen.get(0).stream().anyMatch(shared::contains) && seen.get(1).stream().anyMatch(shared::contains));
      stop = true;
      first.join();
      second.join();
      must(error == null, "a member failed: " + error);
      must(all().equals(new HashSet<>(want)), "the members saw records that were never produced");
      return null;
    }

    private Set<Row> all() {
      Set<Row> all = new HashSet<>(seen.get(0));
      all.addAll(seen.get(1));
      return all;
    }

    private void until(String what, BooleanSupplier condition) throws InterruptedException {
      long end = System.nanoTime() + STEP.toNanos();
      Supplier<String> state = () -> String.format(": owned %s, %d and %d records seen", owned, seen.get(0).size(), seen.get(1).size());
      while (true) {
        synchronized (this) {
          if (condition.getAsBoolean()) {
            return;
          }
          must(error == null, "a member failed: " + error);
          must(System.nanoTime() < end, "timed out until " + what + state.get());
        }
        Thread.sleep(20);
      }
    }

    private Thread start(int i) {
      Thread t = new Thread(() -> member(i), "member-" + i);
      t.setDaemon(true);
      t.start();
      return t;
    }

    private void member(int i) {
      try (KafkaConsumer<String, String> c = consumer(group)) {
        c.subscribe(List.of(topic), new ConsumerRebalanceListener() {
          @Override
          public void onPartitionsRevoked(Collection<TopicPartition> gone) {
            c.commitSync();
          }

          @Override
          public void onPartitionsAssigned(Collection<TopicPartition> got) {}
        });
        while (!stop) {
          List<Row> rows = poll(c, 200);
          synchronized (this) {
            seen.get(i).addAll(rows);
            owned.get(i).clear();
            c.assignment().forEach(tp -> owned.get(i).add(tp.partition()));
          }
        }
        c.commitSync();
      } catch (Throwable e) {
        e.printStackTrace();
        synchronized (this) {
          error = e;
        }
      }
    }
  }
}
