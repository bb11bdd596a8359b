import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Reads partition 0 at both isolation levels, with small and large fetches. Arguments: bootstrap, topic, start offsets. */
public final class Main {
  public static void main(String[] args) {
    var partition = new TopicPartition(args[1], 0);
    for (String isolation : List.of("read_uncommitted", "read_committed")) {
      for (int bytes : List.of(1, 1_000_000)) {
        Map<String, Object> config =
            Map.of("bootstrap.servers", args[0], "isolation.level", isolation, "max.partition.fetch.bytes", bytes);
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
          consumer.assign(List.of(partition));
          long end = consumer.endOffsets(List.of(partition)).get(partition);
          for (String start : args[2].split(",")) {
            consumer.seek(partition, Long.parseLong(start));
            var offsets = new ArrayList<Long>();
            while (consumer.position(partition) < end)
              consumer.poll(Duration.ofMillis(100)).forEach(record -> offsets.add(record.offset()));
            System.out.println(offsets + " until " + consumer.position(partition));
          }
        }
      }
    }
  }
}
