import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.BuiltInDslStoreSuppliers;

/**
 * Counts the values of the topic "words" with exactly_once_v2, by way of a repartition topic and a store with a
 * changelog, and writes every count to the topic "counts".
 *
 * One process serves one cluster after the other. It reads the lines "start BOOTSTRAP STATE_DIRECTORY" and "stop", and
 * prints "started", "stopped", and "note TEXT" for an error.
 */
public final class Main {
  public static void main(String[] args) throws Exception {
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    KafkaStreams streams = null;
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      String[] words = line.split(" ", 3);
      if (words[0].equals("start")) streams = start(words[1], words[2]);
      else streams.close(Duration.ofSeconds(30));
      System.out.println(words[0].equals("start") ? "started" : "stopped");
    }
    Runtime.getRuntime().halt(0);
  }

  private static KafkaStreams start(String bootstrap, String stateDirectory) {
    StreamsBuilder builder = new StreamsBuilder();
    builder.<String, String>stream("words").groupBy((key, word) -> word).count(Materialized.as("counts"))
        .toStream().mapValues(count -> Long.toString(count)).to("counts");

    Properties config = new Properties();
    config.put("bootstrap.servers", bootstrap);
    config.put("application.id", "app");
    config.put("state.dir", stateDirectory);
    config.put("processing.guarantee", "exactly_once_v2");
    config.put("default.key.serde", Serdes.StringSerde.class.getName());
    config.put("default.value.serde", Serdes.StringSerde.class.getName());
    config.put("dsl.store.suppliers.class", BuiltInDslStoreSuppliers.InMemoryDslStoreSuppliers.class.getName());
    // Without a cache every count is sent on.
    config.put("statestore.cache.max.bytes", "0");
    config.put("repartition.purge.interval.ms", "700");
    // A static member takes its own place in a restored group, and need not wait for the end of its old session.
    config.put("main.consumer.group.instance.id", "only");
    config.put("producer.transaction.timeout.ms", "30000");
    KafkaStreams streams = new KafkaStreams(builder.build(), config);
    streams.setUncaughtExceptionHandler(error -> {
      Throwable root = error;
      while (root.getCause() != null) root = root.getCause();
      System.out.println("note " + (error + " <- " + root).replaceAll("\\s+", " "));
      boolean ofBroker = root instanceof ApiException;
      return ofBroker ? StreamThreadExceptionResponse.REPLACE_THREAD : StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
    });
    streams.start();
    return streams;
  }
}
