import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs the modes of quotas_test.go with the Java client. Usage: Load BOOTSTRAP MODE... */
public class Load {
    public static void main(String[] args) {
        for (String mode : List.of(args).subList(1, args.length)) {
            String name = "java-" + mode;
            boolean again = mode.endsWith("reconnect");
            new Thread(() -> {
                do {
                    Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", args[0], "client.id", name, "metric.reporters", ""));
                    if (mode.startsWith("fetch")) {
                        fetch(name, config, again);
                    } else {
                        produce(name, config, again);
                    }
                    LockSupport.parkNanos(100_000_000);
                } while (again);
            }).start();
        }
    }

    static void fetch(String name, Map<String, Object> config, boolean again) {
        config.put("auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.assign(List.of(new TopicPartition("source", 0)));
        int n;
        do {
            n = consumer.poll(Duration.ofSeconds(1)).count();
            System.out.println(name + " " + n);
        } while (n == 0 || !again);
        consumer.close(Duration.ZERO);
    }

    static void produce(String name, Map<String, Object> config, boolean again) {
        int records = again ? 64 : Integer.MAX_VALUE;
        config.put("buffer.memory", 4 << 20);
        if (name.contains("acks0")) {
            config.put("acks", "0");
        }
        if (name.contains("debt")) {
            config.putAll(Map.of("batch.size", 500_000, "linger.ms", 1000));
            records = 360;
        }
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (int i = 0; i < records; i++) {
                String number = Integer.toString(i);
                producer.send(new ProducerRecord<>(name, number + " ".repeat(4096 - number.length())));
            }
        }
    }
}
