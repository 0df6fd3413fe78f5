import java.io.File;
import java.nio.file.Files;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import javax.security.auth.callback.Callback;
import javax.security.auth.callback.UnsupportedCallbackException;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerTokenCallback;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Java's part of ./oauth, with its built-in OIDC client. */
public class OAuth {
    static final File SHARED = new File(System.getenv("SHARED"));
    static final TopicPartition PARTITION = new TopicPartition("ci-oauth-java", 0);

    public static void main(String[] args) throws Exception {
        File[] invalid = SHARED.listFiles((dir, name) -> name.endsWith(".invalid"));
        require(invalid.length > 0, "there are no invalid tokens");
        for (File token : invalid) {
            rejected(token);
        }
        System.out.printf("client java with OAUTHBEARER: ok (%s, %d tokens rejected)%n", traffic(), invalid.length);
    }

    static Map<String, Object> settings(Class<?> handler, String options) {
        return new HashMap<>(Map.of(
                "bootstrap.servers", System.getenv("BOOTSTRAP"),
                "security.protocol", "SASL_SSL",
                "ssl.truststore.type", "PEM",
                "ssl.truststore.location", System.getenv("CA"),
                "sasl.mechanism", "OAUTHBEARER",
                "sasl.login.callback.handler.class", handler,
                "sasl.jaas.config", OAuthBearerLoginModule.class.getName() + " required " + options + ";"));
    }

    static void rejected(File token) throws Exception {
        try (Admin admin = Admin.create(settings(Unchecked.class, "file=\"" + token + "\""))) {
            admin.listTopics().names().get();
            require(false, token + " was accepted");
        } catch (ExecutionException e) {
            require(e.getCause() instanceof SaslAuthenticationException && e.getMessage().contains("invalid_token"), token + ": " + e);
        }
    }

    static String traffic() throws Exception {
        var settings = settings(OAuthBearerLoginCallbackHandler.class, "");
        settings.put("sasl.oauthbearer.token.endpoint.url", System.getenv("TOKEN_URL"));
        settings.put("sasl.oauthbearer.client.credentials.client.id", "clients");
        settings.put("sasl.oauthbearer.client.credentials.client.secret", System.getenv("CLIENT_SECRET"));
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
                var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(PARTITION));
            consumer.seek(PARTITION, 0);
            int count = 0;
            for (; !new File(SHARED, "stop").exists(); count++) {
                producer.send(new ProducerRecord<>(PARTITION.topic(), "" + count)).get();
                var records = consumer.poll(Duration.ofSeconds(60)).records(PARTITION);
                require(records.size() == 1 && records.get(0).value().equals("" + count), "record " + count + ": " + records);
                new File(SHARED, "java.started").createNewFile();
                Thread.sleep(50);
            }
            int renewed = 0;
            for (Metric m : producer.metrics().values()) {
                if (m.metricName().name().equals("successful-reauthentication-total")) {
                    renewed += ((Double) m.metricValue()).intValue();
                }
            }
            require(renewed > 0, "the producer never re-authenticated");
            return count + " records, " + renewed + " re-authentications";
        }
    }

    static void require(boolean condition, String failure) {
        if (!condition) {
            throw new AssertionError(failure);
        }
    }

    /** Sends the token in a file as it is; the built-in handler rejects some invalid ones itself. */
    public static class Unchecked implements AuthenticateCallbackHandler {
        record Token(String value, Set<String> scope, long lifetimeMs, String principalName, Long startTimeMs) implements OAuthBearerToken {}

        private File file;

        @Override
        public void configure(Map<String, ?> configs, String mechanism, List<AppConfigurationEntry> entries) {
            file = new File((String) entries.get(0).getOptions().get("file"));
        }

        @Override
        public void handle(Callback[] callbacks) throws java.io.IOException, UnsupportedCallbackException {
            for (Callback callback : callbacks) {
                if (!(callback instanceof OAuthBearerTokenCallback wanted)) {
                    throw new UnsupportedCallbackException(callback);
                }
                long now = System.currentTimeMillis();
                wanted.token(new Token(Files.readString(file.toPath()), Set.of(), now + 3_600_000, "clients", now));
            }
        }

        @Override
        public void close() {}
    }
}
