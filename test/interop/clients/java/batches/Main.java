import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;

/**
 * Produces the lines of files ("key TAB value"; an empty key is null) to partition 0, a fixed number to a batch.
 * Arguments: bootstrap, then for each topic: topic codec recordsPerBatch file
 */
public final class Main {
  public static void main(String[] args) throws Exception {
    for (int i = 1; i < args.length; i += 4) {
      produce(args[0], args[i], args[i + 1], Integer.parseInt(args[i + 2]), Files.readAllLines(Path.of(args[i + 3])));
    }
  }

  private static void produce(String bootstrap, String topic, String codec, int perBatch, List<String> lines) {
    Properties config = new Properties();
    config.put("bootstrap.servers", bootstrap);
    config.put("compression.type", codec);
    config.put("batch.size", "1000000");
    config.put("linger.ms", "60000");
    config.put("key.serializer", "org.apache.kafka.common.serialization.StringSerializer");
    config.put("value.serializer", "org.apache.kafka.common.serialization.StringSerializer");
    try (KafkaProducer<String, String> producer = new KafkaProducer<>(config)) {
      int sent = 0;
      for (String line : lines) {
        String[] fields = line.split("\t");
        producer.send(new ProducerRecord<>(topic, 0, fields[0].isEmpty() ? null : fields[0], fields[1]));
        sent++;
        if (sent % perBatch == 0) {
          producer.flush();
        }
      }
    }
  }
}
