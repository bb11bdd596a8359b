import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicIdPartition;

/**
 * Members of a share group. A line of standard input, with tabs between: join NAME; leave NAME.
 * They print, with the time in microseconds before it:
 * "acquired NAME PARTITION OFFSET KEY COUNT",
 * "ending NAME PARTITION OFFSET accept|release|reject" before it is sent, "ended NAME PARTITION OFFSET" when the broker
 * has taken it, "closed NAME", "failed NAME REASON". Ends with standard input.
 * A record whose value begins with "bad" is rejected, and one with "flaky" is released three times. Of the others, one in
 * seven is released the first time.
 * Arguments: bootstrap group topic
 */
public final class Main {
  private static final Map<String, Member> MEMBERS = new HashMap<>();

  public static void main(String[] args) throws Exception {
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      String[] words = line.split("\t");
      if (words[0].equals("join")) {
        Member member = new Member(args, words[1]);
        MEMBERS.put(words[1], member);
        member.start();
      } else {
        MEMBERS.get(words[1]).isLeaving = true;
      }
    }
    for (Member member : MEMBERS.values()) member.isLeaving = true;
    for (Member member : MEMBERS.values()) member.join();
  }

  private static final class Member extends Thread {
    private final String member;
    private final String topic;
    private final Properties config = new Properties();
    private volatile boolean isLeaving;

    Member(String[] args, String name) {
      member = name;
      topic = args[2];
      config.put("bootstrap.servers", args[0]);
      config.put("group.id", args[1]);
      config.put("client.id", name);
      config.put("share.acknowledgement.mode", "explicit");
      config.put("max.poll.records", "10");
      config.put("fetch.max.wait.ms", "200");
      config.put("metadata.max.age.ms", "1000");
      config.put("key.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
      config.put("value.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
    }

    @Override
    public void run() {
      try (KafkaShareConsumer<String, String> consumer = new KafkaShareConsumer<>(config)) {
        consumer.subscribe(Collections.singletonList(topic));
        while (!isLeaving) {
          List<ConsumerRecord<String, String>> records = new ArrayList<>();
          for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(100))) {
            records.add(record);
            int count = record.deliveryCount().orElse((short) 0);
            print("acquired", member, record.partition(), record.offset(), record.key(), count);
          }
          for (ConsumerRecord<String, String> record : records) {
            AcknowledgeType type = typeOf(record);
            print("ending", member, record.partition(), record.offset(), type);
            consumer.acknowledge(record, type);
          }
          if (records.isEmpty()) continue;
          Map<TopicIdPartition, Optional<KafkaException>> results = consumer.commitSync();
          for (ConsumerRecord<String, String> record : records) {
            boolean isTaken = true;
            for (Map.Entry<TopicIdPartition, Optional<KafkaException>> result : results.entrySet()) {
              if (result.getKey().partition() == record.partition() && result.getValue().isPresent()) isTaken = false;
            }
            if (isTaken) print("ended", member, record.partition(), record.offset());
          }
        }
      } catch (Exception failure) {
        print("failed", member, failure);
      }
      print("closed", member);
    }

    private static AcknowledgeType typeOf(ConsumerRecord<String, String> record) {
      if (record.value().startsWith("bad")) return AcknowledgeType.REJECT;
      int count = record.deliveryCount().orElse((short) 1);
      if (record.value().startsWith("flaky")) return count <= 3 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
      return count == 1 && record.offset() % 7 == 3 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
    }
  }

  private static synchronized void print(Object... words) {
    StringBuilder line = new StringBuilder().append(ChronoUnit.MICROS.between(Instant.EPOCH, Instant.now()));
    for (Object word : words) line.append("\t").append(word);
    System.out.println(line);
  }
}
