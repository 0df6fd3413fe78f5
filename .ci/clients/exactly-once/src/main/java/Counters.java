import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Deserializer;
import org.apache.kafka.common.serialization.IntegerDeserializer;
import org.apache.kafka.common.serialization.IntegerSerializer;
import org.apache.kafka.common.serialization.LongDeserializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;

/**
 * Kafka Streams counts records by key, exactly once, in two instances with state stores, through whatever happens meanwhile. For
 * those who read committed records the counts of each key are 1, 2, 3 and so on, without a gap or a repetition, up to the number of
 * its inputs. The inputs come for $SECONDS_OF_INPUT.
 */
public final class Counters {
  private static final int PARTITIONS = 6;
  private static final int KEYS = 60;
  private static final int INSTANCES = 2;
  private static final Duration SILENCE = Duration.ofSeconds(90);
  private static final String BOOTSTRAP = System.getenv("BOOTSTRAP");
  private static final short FACTOR = Short.parseShort(System.getenv().getOrDefault("FACTOR", "1"));
  private static final double SECONDS = Double.parseDouble(System.getenv().getOrDefault("SECONDS_OF_INPUT", "20"));

  private final String input = "counters-" + ProcessHandle.current().pid() + "-" + System.currentTimeMillis();
  private final String counts = input + "-counts";
  private final AtomicInteger replaced = new AtomicInteger();

  public static void main(String[] args) throws Exception {
    long began = System.nanoTime();
    Path states = Files.createTempDirectory("counters");
    String said;
    try {
      said = new Counters().run(states);
    } finally {
      delete(states);
    }
    System.out.printf("Kafka Streams counters: %s, %.0f s%n", said, (System.nanoTime() - began) / 1e9);
    System.exit(said.startsWith("ok") ? 0 : 1);
  }

  private String run(Path states) throws Exception {
    Properties patient = properties();
    patient.put("default.api.timeout.ms", "120000");
    try (Admin admin = Admin.create(patient)) {
      admin.createTopics(List.of(new NewTopic(input, PARTITIONS, FACTOR), new NewTopic(counts, PARTITIONS, FACTOR))).all().get(2, TimeUnit.MINUTES);
    }
    List<KafkaStreams> instances = new ArrayList<>();
    for (int i = 0; i < INSTANCES; i++) {
      KafkaStreams s = instance(states.resolve(String.valueOf(i)));
      s.start();
      instances.add(s);
    }
    int[] written = write();
    String wrong = check(written);
    for (KafkaStreams s : instances) {
      s.close(Duration.ofSeconds(30));
    }
    int sum = 0;
    for (int n : written) {
      sum += n;
    }
    return (wrong.isEmpty() ? "ok" : "FAILED " + wrong) + ", " + sum + " inputs, " + replaced + " threads replaced";
  }

  private static Properties properties() {
    Properties p = new Properties();
    p.put("bootstrap.servers", BOOTSTRAP);
    return p;
  }

  private KafkaStreams instance(Path state) {
    Properties p = properties();
    p.put("application.id", input);
    p.put("state.dir", state.toString());
    p.put("processing.guarantee", "exactly_once_v2");
    p.put("replication.factor", String.valueOf(FACTOR));
    p.put("statestore.cache.max.bytes", "0"); // each input has its own count
    p.put("consumer.session.timeout.ms", "10000");
    p.put("auto.offset.reset", "earliest");
    StreamsBuilder b = new StreamsBuilder();
    b.stream(input, Consumed.with(Serdes.Integer(), Serdes.Integer()))
        .groupByKey()
        .count()
        .toStream()
        .to(counts, Produced.with(Serdes.Integer(), Serdes.Long()));
    KafkaStreams s = new KafkaStreams(b.build(), p);
    s.setUncaughtExceptionHandler(
        e -> {
          replaced.incrementAndGet();
          e.printStackTrace(System.out);
          return StreamThreadExceptionResponse.REPLACE_THREAD;
        });
    return s;
  }

  /** Writes inputs for a time and returns how many there are of each key. */
  private int[] write() throws Exception {
    int[] written = new int[KEYS];
    Properties p = properties();
    p.put("acks", "all");
    p.put("linger.ms", "5");
    List<Future<RecordMetadata>> sent = new ArrayList<>();
    try (KafkaProducer<Integer, Integer> producer = new KafkaProducer<>(p, new IntegerSerializer(), new IntegerSerializer())) {
      long end = System.nanoTime() + (long) (SECONDS * 1e9);
      while (System.nanoTime() < end) {
        for (int key = 0; key < KEYS; key++) {
          sent.add(producer.send(new ProducerRecord<>(input, key, written[key]++)));
        }
        Thread.sleep(20);
      }
    }
    for (Future<RecordMetadata> f : sent) {
      f.get();
    }
    return written;
  }

  /** Reads the counts until those of all inputs have arrived, plus any that follow immediately. Returns the problem, if any. */
  private String check(int[] written) {
    Properties p = properties();
    p.put("isolation.level", "read_committed");
    Deserializer<Integer> keys = new IntegerDeserializer();
    long[] seen = new long[KEYS];
    try (KafkaConsumer<Integer, Long> c = new KafkaConsumer<>(p, keys, new LongDeserializer())) {
      List<TopicPartition> all = new ArrayList<>();
      for (int i = 0; i < PARTITIONS; i++) {
        all.add(new TopicPartition(counts, i));
      }
      c.assign(all);
      c.seekToBeginning(all);
      long last = System.nanoTime();
      for (int quiet = 0; quiet < 3; ) {
        var records = c.poll(Duration.ofSeconds(1));
        for (ConsumerRecord<Integer, Long> r : records) {
          if (r.value() != seen[r.key()] + 1) {
            return "key " + r.key() + " has count " + r.value() + " after " + seen[r.key()] + " (" + r.partition() + "@" + r.offset() + ")";
          }
          seen[r.key()] = r.value();
          last = System.nanoTime();
        }
        quiet = records.isEmpty() && complete(written, seen) ? quiet + 1 : 0;
        if (System.nanoTime() - last > SILENCE.toNanos()) {
          return "silence before all inputs were counted";
        }
      }
    }
    return complete(written, seen) ? "" : "more counts than inputs";
  }

  private static boolean complete(int[] written, long[] seen) {
    for (int key = 0; key < KEYS; key++) {
      if (seen[key] != written[key]) {
        return false;
      }
    }
    return true;
  }

  private static void delete(Path dir) throws IOException {
    try (Stream<Path> files = Files.walk(dir)) {
      for (Path f : files.sorted(Comparator.reverseOrder()).toList()) {
        Files.delete(f);
      }
    }
  }
}
