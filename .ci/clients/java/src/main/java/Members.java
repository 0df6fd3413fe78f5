import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The Java members of python/mixed_group.py, which describes the commands on stdin and the events on stdout. */
public final class Members {
  private static final Set<String> RUNNING = ConcurrentHashMap.newKeySet();

  public static void main(String[] args) throws Exception {
    var in = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = in.readLine()) != null; ) {
      String[] words = line.split(" ");
      if (words[0].equals("stop")) {
        RUNNING.remove(words[1]);
      } else {
        RUNNING.add(words[1]);
        new Thread(() -> consume(args[0], words[1], words[2])).start();
      }
    }
    System.exit(0);
  }

  private static void consume(String topic, String name, String protocol) {
    Properties p = Check.connection();
    p.put("group.id", topic);
    p.put("client.id", name);
    p.put("group.protocol", protocol);
    p.put("auto.offset.reset", "earliest");
    p.put("auto.commit.interval.ms", "500");
    if (protocol.equals("classic")) {
      p.put("session.timeout.ms", "15000");
      p.put("heartbeat.interval.ms", "500");
    }
    try (var consumer = new KafkaConsumer<>(p, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(topic), new ConsumerRebalanceListener() {
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
          partitions.forEach(tp -> System.out.println("assign " + name + " " + tp.partition()));
        }

        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
          partitions.forEach(tp -> System.out.println("revoke " + name + " " + tp.partition()));
        }
      });
      while (RUNNING.contains(name)) {
        consumer.poll(Duration.ofMillis(100)).forEach(r -> System.out.println("read " + name + " " + r.partition() + " " + r.offset()));
      }
    } catch (RuntimeException e) {
      System.out.println("error " + name + " " + e.toString().replace('\n', ' '));
    }
    System.out.println("closed " + name);
  }
}
