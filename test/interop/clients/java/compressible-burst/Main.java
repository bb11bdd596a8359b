import java.util.ArrayList;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Teaches an idempotent producer on partition 0 that its records compress well. Then it sends a burst to partition 1,
 * one huge record and a last small one, and prints the outcomes. Arguments: bootstrap, topic.
 */
public final class Main {
  public static void main(String[] args) throws Exception {
    Map<String, Object> config =
        Map.of(
            "bootstrap.servers", args[0],
            "compression.type", "gzip",
            "batch.size", 250_000,
            "linger.ms", 20_000,
            "max.request.size", 30_000_000);
    var value = new byte[100_000];
    try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
      for (int count = 0; count < 210; count++) {
        producer.send(new ProducerRecord<>(args[1], 0, null, value));
        producer.flush();
      }
      var sent = new ArrayList<Future<RecordMetadata>>();
      for (int count = 0; count < 500; count++) sent.add(producer.send(new ProducerRecord<>(args[1], 1, null, value)));
      producer.flush();
      int inOrder = 0;
      while (inOrder < sent.size() && sent.get(inOrder).get().offset() == inOrder) inOrder++;
      boolean hasSplit =
          producer.metrics().entrySet().stream()
              .filter(each -> each.getKey().name().equals("batch-split-total"))
              .anyMatch(each -> (double) each.getValue().metricValue() > 0);
      System.out.println(inOrder + " in order, split: " + hasSplit);
      for (int bytes : new int[] {20_000_000, 1}) {
        var outcome = producer.send(new ProducerRecord<>(args[1], 1, null, new byte[bytes]));
        producer.flush();
        try {
          System.out.println("offset " + outcome.get().offset());
        } catch (ExecutionException error) {
          System.out.println(error.getCause().getClass().getSimpleName());
        }
      }
    }
  }
}
