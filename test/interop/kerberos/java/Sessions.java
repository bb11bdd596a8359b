import java.io.FileReader;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes three records with pauses between them, and prints the producer's counts of logins as "name count".
 * Arguments: bootstrap, topic, the client's properties file, the pause in ms.
 */
public final class Sessions {
  public static void main(String[] args) throws Exception {
    Properties config = new Properties();
    config.load(new FileReader(args[2]));
    config.put("bootstrap.servers", args[0]);
    try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      for (int i = 0; i < 3; i++) {
        if (i > 0) Thread.sleep(Long.parseLong(args[3]));
        producer.send(new ProducerRecord<>(args[1], "java")).get();
      }
      producer.metrics().forEach((name, metric) -> {
        if (name.name().endsWith("authentication-total")) System.out.println(name.name() + " " + metric.metricValue());
      });
    }
  }
}
