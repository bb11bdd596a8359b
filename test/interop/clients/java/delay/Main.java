import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;

/**
 * Reads a topic with three consumers: "classic" and "consumer", which read committed records with these group protocols,
 * and "share". Each prints "NAME VALUE" with a tab between, and has the group of its name. Ends with standard input.
 * Arguments: bootstrap topic
 */
public final class Main {
  public static void main(String[] args) throws Exception {
    for (String protocol : List.of("classic", "consumer")) {
      Properties config = config(args[0], protocol);
      config.put("group.protocol", protocol);
      config.put("auto.offset.reset", "earliest");
      config.put("isolation.level", "read_committed");
      KafkaConsumer<String, String> consumer = new KafkaConsumer<>(config);
      consumer.subscribe(List.of(args[1]));
      read(protocol, consumer::poll);
    }
    KafkaShareConsumer<String, String> consumer = new KafkaShareConsumer<>(config(args[0], "share"));
    consumer.subscribe(List.of(args[1]));
    read("share", consumer::poll);
    System.in.readAllBytes();
    System.exit(0);
  }

  private static Properties config(String bootstrap, String group) {
    Properties config = new Properties();
    config.put("bootstrap.servers", bootstrap);
    config.put("group.id", group);
    config.put("fetch.max.wait.ms", "5000");
    config.put("key.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
    config.put("value.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
    return config;
  }

  private static void read(String name, Function<Duration, ConsumerRecords<String, String>> poll) {
    new Thread(() -> {
      while (true) {
        for (ConsumerRecord<String, String> record : poll.apply(Duration.ofSeconds(1))) {
          System.out.println(name + "\t" + record.value());
        }
      }
    }).start();
  }
}
