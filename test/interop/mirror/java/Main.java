import java.io.FileReader;
import java.io.Reader;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.Scanner;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.KGroupedStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.KeyValueBytesStoreSupplier;
import org.apache.kafka.streams.state.Stores;

/**
 * The Java applications of a shop. Each stops cleanly when its standard input ends.
 * Arguments: "sell" client.properties firstNumber, or "count" client.properties
 */
public final class Main {
  private static final int PARTITIONS = 3;
  private static final int KEYS = 5;

  public static void main(String[] args) throws Exception {
    // A client that gives up ends the process: the check must not go on without its load.
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
    Properties config = new Properties();
    try (Reader reader = new FileReader(args[1])) {
      config.load(reader);
    }
    config.put("enable.metrics.push", "false");
    config.put("metric.reporters", "");
    Thread input = new Thread(() -> new Scanner(System.in).hasNextLine());
    input.start();
    if (args[0].equals("sell")) sell(config, Integer.parseInt(args[2]), input);
    else count(config, input);
  }

  /**
   * Writes the number of each transaction to every partition of "orders", and aborts every fourth. Prints the number,
   * the outcome, the time and the three offsets when a transaction has ended.
   */
  private static void sell(Properties config, int first, Thread input) throws Exception {
    config.put("transactional.id", "till");
    config.put("compression.type", "gzip");
    config.put("max.block.ms", "120000");
    try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      producer.initTransactions();
      for (int number = first; input.isAlive(); number++) {
        producer.beginTransaction();
        List<Future<RecordMetadata>> sent = new ArrayList<>();
        for (int partition = 0; partition < PARTITIONS; partition++) {
          String key = "k" + (number + partition) % KEYS;
          sent.add(producer.send(new ProducerRecord<>("orders", partition, key, Integer.toString(number))));
        }
        String offsets = "";
        for (Future<RecordMetadata> each : sent) offsets += " " + each.get().offset();
        // The transaction stays open for a while, so that most events meet an open one.
        Thread.sleep(300);
        boolean commits = number % 4 != 3;
        if (commits) producer.commitTransaction();
        else producer.abortTransaction();
        System.out.println(number + (commits ? " committed " : " aborted ") + System.currentTimeMillis() + offsets);
      }
    }
  }

  /**
   * Counts the orders of each key exactly once, through a repartition topic, and writes each count to "totals". The store
   * on disk survives a restart, and the one in memory is restored from its changelog.
   */
  private static void count(Properties config, Thread input) throws Exception {
    StreamsBuilder builder = new StreamsBuilder();
    KGroupedStream<String, String> orders =
        builder.<String, String>stream("orders").groupBy((key, value) -> key, Grouped.as("keys"));
    for (KeyValueBytesStoreSupplier store :
        List.of(Stores.persistentKeyValueStore("disk"), Stores.inMemoryKeyValueStore("memory"))) {
      // The counts are text, so that the check can compare the changelogs.
      orders.aggregate(() -> "0", (key, order, count) -> "" + (Integer.parseInt(count) + 1), Materialized.as(store))
          .toStream((key, count) -> store.name() + "-" + key)
          .to("totals");
    }
    config.put("application.id", "counter");
    config.put("processing.guarantee", "exactly_once_v2");
    config.put("commit.interval.ms", "1000");
    config.put("repartition.purge.interval.ms", "2000");
    config.put("statestore.cache.max.bytes", "0");
    config.put("producer.transaction.timeout.ms", "60000");
    config.put("default.key.serde", Serdes.StringSerde.class.getName());
    config.put("default.value.serde", Serdes.StringSerde.class.getName());
    try (KafkaStreams streams = new KafkaStreams(builder.build(), config)) {
      streams.setUncaughtExceptionHandler(error -> {
        fail(error);
        return null;
      });
      streams.start();
      input.join();
    }
  }

  private static void fail(Throwable error) {
    error.printStackTrace();
    Runtime.getRuntime().halt(1);
  }
}
