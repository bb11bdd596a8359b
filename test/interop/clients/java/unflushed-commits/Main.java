import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.internals.Sender;
import org.apache.kafka.common.KafkaException;

/**
 * Commits transactions without flush(), as most applications do. Prints a line for each transaction, with tabs:
 * "LABEL committed", or "LABEL EXCEPTION SENT", where SENT is the number of its records that the client has sent.
 * The values of the records are "LABEL/INDEX".
 *
 * The sender thread of the client looks for unsent batches first, and then takes the lock to pick the next transactional
 * request. If a whole transaction is queued between the two, EndTxn leaves before the records. The mode "plain" leaves
 * that to chance. The mode "overtaken" pauses the sender between the two, so that it happens every time.
 *
 * Arguments: bootstrap topic partitions records plain producers transactions
 *        or: bootstrap topic partitions records overtaken
 */
public final class Main {
  private static String bootstrap;
  private static String topic;
  private static int partitions;
  private static int records;

  public static void main(String[] args) throws Exception {
    bootstrap = args[0];
    topic = args[1];
    partitions = Integer.parseInt(args[2]);
    records = Integer.parseInt(args[3]);
    if (args[4].equals("overtaken")) {
      overtake();
      return;
    }
    List<FutureTask<Void>> producers = new ArrayList<>();
    for (int i = 0; i < Integer.parseInt(args[5]); i++) {
      String name = "plain-" + i;
      producers.add(new FutureTask<>(() -> commitMany(name, Integer.parseInt(args[6])), null));
      new Thread(producers.get(i)).start();
    }
    for (FutureTask<Void> producer : producers) producer.get();
  }

  private static void commitMany(String name, int transactions) {
    KafkaProducer<String, String> producer = producer(name);
    for (int n = 0; n < transactions; n++) {
      KafkaProducer<String, String> current = producer;
      String label = name + "-" + n;
      boolean committed = report(current, label, () -> {
        write(current, label);
        current.commitTransaction();
      });
      if (committed) continue;
      producer.close();
      producer = producer(name);
    }
    producer.close();
  }

  private static void overtake() throws Exception {
    try (KafkaProducer<String, String> producer = producer("overtaken")) {
      // The first transaction fetches the metadata, which a paused sender could not.
      report(producer, "first", () -> {
        write(producer, "first");
        producer.flush();
        producer.commitTransaction();
      });
      Object batches = field(producer, "accumulator").get(producer);
      batches = field(batches, "incomplete").get(batches);
      PausingSet unsent = new PausingSet();
      field(batches, "incomplete").set(batches, unsent);
      ((Sender) field(producer, "sender").get(producer)).wakeup();
      unsent.paused.await();
      report(producer, "overtaken", () -> {
        write(producer, "overtaken");
        unsent.committer = Thread.currentThread();
        producer.commitTransaction();
      });
    }
  }

  /** The client's set of unsent batches. It pauses the sender once, as a scheduler can, after the sender has looked. */
  private static final class PausingSet extends HashSet<Object> {
    final CountDownLatch paused = new CountDownLatch(1);
    volatile Thread committer;

    @Override
    public synchronized boolean isEmpty() {
      boolean wasEmpty = super.isEmpty();
      boolean picksRequest = StackWalker.getInstance()
          .walk(frames -> frames.anyMatch(frame -> frame.getMethodName().equals("maybeSendAndPollTransactionalRequest")));
      if (!picksRequest || paused.getCount() == 0) return wasEmpty;
      paused.countDown();
      try {
        // The committer waits for its answer when it has queued EndTxn.
        while (committer == null || committer.getState() != Thread.State.TIMED_WAITING) wait(5);
      } catch (InterruptedException error) {
        throw new IllegalStateException(error);
      }
      return wasEmpty;
    }
  }

  private static Field field(Object owner, String name) throws NoSuchFieldException {
    Field field = owner.getClass().getDeclaredField(name);
    field.setAccessible(true);
    return field;
  }

  /** Runs one transaction and prints its outcome. Returns whether it was committed. */
  private static boolean report(KafkaProducer<String, String> producer, String label, Runnable transaction) {
    long sentBefore = sentRecords(producer);
    try {
      transaction.run();
      System.out.println(label + "\tcommitted");
      return true;
    } catch (KafkaException error) {
      System.out.println(label + "\t" + error.getClass().getSimpleName() + "\t" + (sentRecords(producer) - sentBefore));
      return false;
    }
  }

  private static void write(KafkaProducer<String, String> producer, String label) {
    producer.beginTransaction();
    for (int i = 0; i < records; i++) producer.send(new ProducerRecord<>(topic, i % partitions, null, label + "/" + i));
  }

  private static long sentRecords(KafkaProducer<String, String> producer) {
    return producer.metrics().values().stream()
        .filter(metric -> metric.metricName().name().equals("record-send-total"))
        .filter(metric -> metric.metricName().group().equals("producer-metrics"))
        .mapToLong(metric -> ((Number) metric.metricValue()).longValue())
        .findAny()
        .orElseThrow();
  }

  private static KafkaProducer<String, String> producer(String transactionalId) {
    Properties config = new Properties();
    config.put("bootstrap.servers", bootstrap);
    config.put("transactional.id", transactionalId);
    config.put("key.serializer", "org.apache.kafka.common.serialization.StringSerializer");
    config.put("value.serializer", "org.apache.kafka.common.serialization.StringSerializer");
    KafkaProducer<String, String> producer = new KafkaProducer<>(config);
    producer.initTransactions();
    return producer;
  }
}
