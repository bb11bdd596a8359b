import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Logs in by PLAIN, and prints the first record of a topic. Arguments: bootstrap, topic and group, user, password. */
public final class Main {
  public static void main(String[] args) {
    Properties config = new Properties();
    config.put("bootstrap.servers", args[0]);
    config.put("group.id", args[1]);
    config.put("auto.offset.reset", "earliest");
    config.put("security.protocol", "SASL_PLAINTEXT");
    config.put("sasl.mechanism", "PLAIN");
    String login = "org.apache.kafka.common.security.plain.PlainLoginModule required username='%s' password='%s';";
    config.put("sasl.jaas.config", String.format(login, args[2], args[3]));
    try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(args[1]));
      System.out.println(consumer.poll(Duration.ofMinutes(2)).iterator().next().value());
    }
  }
}
