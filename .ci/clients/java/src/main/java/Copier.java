import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Copies a topic to another one in transactions, which have the group's offsets, too. Every other one is aborted at first. Another
 * copier with the same ids takes over half way, with a transaction of the first one still open.
 */
final class Copier implements AutoCloseable {
  private static final int BATCH = 100;
  private final String from;
  private final String to;
  private final KafkaConsumer<String, String> consumer;
  private final KafkaProducer<String, String> producer;

  Copier(String from, String to) {
    this.from = from;
    this.to = to;
    Properties p = Check.connection();
    p.put("transactional.id", to);
    p.put("transaction.timeout.ms", "20000");
    producer = new KafkaProducer<>(p, new StringSerializer(), new StringSerializer());
    producer.initTransactions();
    consumer = committed(from + "-copiers");
    consumer.subscribe(List.of(from));
  }

  private static KafkaConsumer<String, String> committed(String group) {
    Properties p = Check.connection();
    p.put("group.id", group);
    p.put("auto.offset.reset", "earliest");
    p.put("enable.auto.commit", "false");
    p.put("isolation.level", "read_committed");
    p.put("max.poll.records", BATCH);
    return new KafkaConsumer<>(p, new StringDeserializer(), new StringDeserializer());
  }

  /** Copies count records, and leaves another transaction open if told to. */
  void copy(int count, boolean leaveOpen, Duration limit) {
    long end = System.nanoTime() + limit.toNanos();
    boolean abort = false;
    for (int done = 0; done < count || leaveOpen; ) {
      if (System.nanoTime() > end) {
        throw new IllegalStateException(done + " of " + count + " records copied, then silence");
      }
      Map<TopicPartition, OffsetAndMetadata> next = new HashMap<>();
      Map<TopicPartition, Long> first = new HashMap<>();
      int n = 0;
      var records = consumer.poll(Duration.ofMillis(200));
      if (records.isEmpty()) {
        continue;
      }
      producer.beginTransaction();
      for (ConsumerRecord<String, String> r : records) {
        TopicPartition tp = new TopicPartition(r.topic(), r.partition());
        producer.send(new ProducerRecord<>(to, r.key(), r.value()));
        first.putIfAbsent(tp, r.offset());
        next.put(tp, new OffsetAndMetadata(r.offset() + 1));
        n++;
      }
      producer.sendOffsetsToTransaction(next, consumer.groupMetadata());
      if (done >= count) {
        producer.flush();
        return;
      }
      abort = !abort;
      if (abort) {
        producer.abortTransaction();
        first.forEach(consumer::seek);
        continue;
      }
      producer.commitTransaction();
      done += n;
    }
  }

  /** Copies all count records and returns how often a read_committed consumer sees each value. */
  static Map<String, Integer> run(String from, String to, int partitions, int count, Duration limit) {
    Copier zombie = new Copier(from, to);
    zombie.copy(count / 2, true, limit);
    zombie.consumer.close();
    Map<String, Integer> seen = new TreeMap<>();
    try (Copier next = new Copier(from, to);
        KafkaConsumer<String, String> reader = committed("none")) {
      List<TopicPartition> all = new ArrayList<>();
      for (int p = 0; p < partitions; p++) {
        all.add(new TopicPartition(to, p));
      }
      reader.assign(all);
      reader.seekToBeginning(all);
      long end = System.nanoTime() + limit.toNanos();
      int got = 0;
      int quiet = 0;
      while (quiet < 3 && System.nanoTime() < end) {
        if (got < count) {
          next.copyOnce();
        }
        var records = reader.poll(Duration.ofMillis(200));
        records.forEach(r -> seen.merge(r.value(), 1, Integer::sum));
        got += records.count();
        quiet = got >= count && records.isEmpty() ? quiet + 1 : 0;
      }
    }
    boolean fenced = false;
    try {
      zombie.producer.commitTransaction();
    } catch (RuntimeException expected) {
      fenced = true;
    }
    zombie.producer.close(Duration.ZERO);
    if (!fenced) {
      throw new IllegalStateException("the first copier could commit after the second one took over");
    }
    return seen;
  }

  private void copyOnce() {
    var records = consumer.poll(Duration.ofMillis(100));
    if (records.isEmpty()) {
      return;
    }
    Map<TopicPartition, OffsetAndMetadata> next = new HashMap<>();
    producer.beginTransaction();
    for (ConsumerRecord<String, String> r : records) {
      producer.send(new ProducerRecord<>(to, r.key(), r.value()));
      next.put(new TopicPartition(r.topic(), r.partition()), new OffsetAndMetadata(r.offset() + 1));
    }
    producer.sendOffsetsToTransaction(next, consumer.groupMetadata());
    producer.commitTransaction();
  }

  @Override
  public void close() {
    consumer.close();
    producer.close();
  }
}
