import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Sends batches with one idempotent producer, each in a transaction of its own if there is a transactional id. Prints
 * one line for each record: its offset, or its error. Arguments: bootstrap topic transactional-id|- batch...
 * A batch is its values in hex, with commas between.
 */
public final class Main {
  public static void main(String[] args) throws Exception {
    boolean isTransactional = !args[2].equals("-");
    Properties config = new Properties();
    config.put("bootstrap.servers", args[0]);
    config.put("linger.ms", "20000");
    config.put("compression.type", "lz4");
    if (isTransactional) config.put("transactional.id", args[2]);
    try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
      if (isTransactional) producer.initTransactions();
      for (int batch = 3; batch < args.length; batch++) {
        if (isTransactional) producer.beginTransaction();
        List<Future<RecordMetadata>> sent = new ArrayList<>();
        for (String value : args[batch].split(","))
          sent.add(producer.send(new ProducerRecord<>(args[1], HexFormat.of().parseHex(value))));
        producer.flush();
        boolean hasFailed = false;
        for (Future<RecordMetadata> each : sent) {
          try {
            System.out.println("offset " + each.get().offset());
          } catch (ExecutionException error) {
            hasFailed = true;
            System.out.println(error.getCause().getClass().getSimpleName() + ": " + error.getCause().getMessage());
          }
        }
        if (isTransactional && hasFailed) producer.abortTransaction();
        else if (isTransactional) producer.commitTransaction();
      }
    }
  }
}
