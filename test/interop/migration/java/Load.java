import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

/** The applications that run throughout a migration, each in a thread. */
final class Load {
  static final int PARTITIONS = 3;
  private static final int KEYS = 12;
  private static final Duration POLL = Duration.ofMillis(500);

  private final Properties config;
  private final List<Thread> producers = new ArrayList<>();
  private volatile boolean draining;

  Load(Properties config) {
    this.config = config;
  }

  void start(List<String> kinds, String stateDirectory) {
    producers.add(thread(this::produce));
    producers.add(thread(this::transact));
    thread(() -> consume("classic"));
    if (kinds.contains("consumer")) thread(() -> consume("consumer"));
    if (kinds.contains("share")) thread(this::share);
    count(kinds.contains("streams") ? "streams" : "classic", stateDirectory);
  }

  void drain() throws InterruptedException {
    draining = true;
    for (Thread producer : producers) producer.join();
  }

  /** Writes the numbers 0, 1, 2, ... to "events" with an idempotent producer. */
  private void produce() {
    Properties own = Main.with(config, "linger.ms", "400", "compression.type", "gzip");
    try (var producer = new KafkaProducer<>(own, new StringSerializer(), new StringSerializer())) {
      for (int number = 0; !draining; number++) {
        String value = Integer.toString(number);
        producer.send(new ProducerRecord<>("events", number % PARTITIONS, "k" + number % KEYS, value), (at, error) -> {
          if (error == null) Main.print("acked", at.partition(), at.offset(), value);
          else Main.report("producer", error);
        });
        sleep(50);
      }
    }
  }

  /** Writes the number of each transaction to every partition of "ledger", and aborts every fourth. */
  private void transact() {
    Properties own = Main.with(config, "transactional.id", "ledger");
    try (var producer = new KafkaProducer<>(own, new StringSerializer(), new StringSerializer())) {
      producer.initTransactions();
      for (int number = 0; !draining; number++) {
        boolean commits = number % 4 != 3;
        producer.beginTransaction();
        try {
          for (int partition = 0; partition < PARTITIONS; partition++) {
            producer.send(new ProducerRecord<>("ledger", partition, "", Integer.toString(number)));
          }
          producer.flush();
          // The transaction stays open for a while, so that most stops of a node meet an open one.
          sleep(800);
          if (commits) producer.commitTransaction();
        } catch (KafkaException error) {
          Main.report("transactions", error.getCause() == null ? error : error.getCause());
          commits = false;
        }
        if (!commits) producer.abortTransaction();
        Main.print("transaction", number, commits ? "committed" : "aborted");
      }
    }
  }

  /** Reads "events" in a group that is named after its protocol, and commits after each poll. */
  private void consume(String protocol) {
    Properties own = Main.with(config, "group.id", protocol, "group.protocol", protocol,
        "auto.offset.reset", "earliest", "enable.auto.commit", "false");
    try (var consumer = new KafkaConsumer<>(own, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of("events"));
      while (true) {
        ConsumerRecords<String, String> records = consumer.poll(POLL);
        printRead(protocol, records);
        Map<TopicPartition, OffsetAndMetadata> offsets = records.nextOffsets();
        try {
          if (!offsets.isEmpty()) consumer.commitSync(offsets);
          for (var record : records) Main.print("committed", protocol, record.partition(), record.offset());
        } catch (KafkaException error) {
          Main.report(protocol, error);
        }
        sleep(600);
      }
    }
  }

  /** Reads "events" in a share group, and accepts every record. */
  private void share() {
    Properties own = Main.with(config, "group.id", "share");
    try (var consumer = new KafkaShareConsumer<>(own, new StringDeserializer(), new StringDeserializer())) {
      consumer.setAcknowledgementCommitCallback((offsets, error) -> {
        if (error != null) Main.report("share", error);
        else offsets.forEach((at, all) -> all.forEach(one -> Main.print("committed", "share", at.partition(), one)));
      });
      consumer.subscribe(List.of("events"));
      while (true) {
        printRead("share", consumer.poll(POLL));
        consumer.commitSync();
        sleep(600);
      }
    }
  }

  /** Counts the records of each key of "events" exactly once, through a repartition topic and a changelog. */
  private void count(String protocol, String stateDirectory) {
    StreamsBuilder builder = new StreamsBuilder();
    builder.<String, String>stream("events")
        .groupBy((key, value) -> key)
        .count(Materialized.as(Stores.inMemoryKeyValueStore("counts")))
        .toStream()
        .mapValues(count -> count.toString())
        .to("counts");
    String serde = Serdes.StringSerde.class.getName();
    KafkaStreams streams = new KafkaStreams(builder.build(), Main.with(config,
        "application.id", "counter", "group.protocol", protocol, "state.dir", stateDirectory,
        "processing.guarantee", "exactly_once_v2", "commit.interval.ms", "1000", "poll.ms", "300",
        "statestore.cache.max.bytes", "0", "producer.linger.ms", "300", "producer.transaction.timeout.ms", "60000",
        "default.key.serde", serde, "default.value.serde", serde));
    streams.setUncaughtExceptionHandler(error -> {
      Main.report("streams", error.getCause() == null ? error : error.getCause());
      return StreamThreadExceptionResponse.REPLACE_THREAD;
    });
    streams.start();
  }

  private static void printRead(String group, ConsumerRecords<String, String> records) {
    for (ConsumerRecord<String, String> record : records) {
      Main.print("read", group, record.partition(), record.offset(), record.value());
    }
  }

  private static Thread thread(Runnable work) {
    Thread thread = new Thread(work);
    thread.start();
    return thread;
  }

  static void sleep(long milliseconds) {
    try {
      Thread.sleep(milliseconds);
    } catch (InterruptedException error) {
      throw new IllegalStateException(error);
    }
  }
}
