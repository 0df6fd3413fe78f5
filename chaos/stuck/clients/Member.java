import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.UnreleasedInstanceIdException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A Java consumer. consumer.go describes the arguments. It stops when its input is closed. */
public class Member {
    static final Map<String, String> arg = new HashMap<>();
    static final CountDownLatch stopped = new CountDownLatch(1);

    public static void main(String[] args) throws Exception {
        for (String a : args) arg.put(a.split("=", 2)[0], a.split("=", 2)[1]);
        Map<String, Object> config = new HashMap<>(Map.of(
            "bootstrap.servers", arg.get("bootstrap"), "group.id", arg.get("group"), "client.id", arg.get("client"),
            "group.protocol", is("protocol", "consumer") ? "consumer" : "classic",
            "max.poll.interval.ms", arg.get("poll"), "max.poll.records", arg.get("batch"), "isolation.level", arg.get("isolation"),
            "auto.offset.reset", "earliest", "enable.auto.commit", is("commit", "auto"), "fetch.max.wait.ms", 2000));
        if (!is("protocol", "consumer")) {
            config.put("session.timeout.ms", arg.get("session"));
            config.put("partition.assignment.strategy", (is("protocol", "eager") ? RangeAssignor.class : CooperativeStickyAssignor.class).getName());
        }
        if (!is("instance", "")) config.put("group.instance.id", arg.get("instance"));
        Thread input = new Thread(() -> {
            new Scanner(System.in).hasNext();
            stopped.countDown();
        });
        input.setDaemon(true);
        input.start();
        while (stopped.getCount() > 0) {
            try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
                consume(consumer);
            }
        }
    }

    static boolean is(String name, String value) {
        return arg.get(name).equals(value);
    }

    static void consume(KafkaConsumer<String, String> consumer) throws InterruptedException {
        consumer.subscribe(List.of(arg.get("topic")));
        while (stopped.getCount() > 0) {
            try {
                var records = consumer.poll(Duration.ofSeconds(1));
                for (var r : records) {
                    if (r.value().equals("crash")) Runtime.getRuntime().halt(1);
                    if (r.value().equals("fail")) throw new IllegalStateException("cannot process offset " + r.offset());
                    stopped.await(r.value().equals("block") ? 3_600_000 : Long.parseLong(arg.get("work")), TimeUnit.MILLISECONDS);
                }
                if (!records.isEmpty() && !is("commit", "auto")) consumer.commitSync();
                if (!records.isEmpty() && is("renew", "true")) return;
            } catch (KafkaException e) {
                System.err.println(e);
                Thread.sleep(1000);
                if (e instanceof UnreleasedInstanceIdException) return; // fatal until the previous session ends
            }
        }
    }
}
