import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.TopicPartition;

/**
 * Members of a group that join and leave when they are told. A line of standard input, with tabs between:
 * join NAME PROTOCOL TOPIC|~PATTERN [INSTANCE]
 * leave NAME: closes the consumer
 * They print, with the time in ms since the epoch before it: "assigned NAME TOPIC PARTITION", "revoked ...", "lost ...",
 * "record NAME TOPIC PARTITION OFFSET VALUE", "closed NAME", "failed NAME REASON". Ends with standard input.
 * Arguments: bootstrap group
 */
public final class Main {
  private static final Map<String, Member> MEMBERS = new HashMap<>();

  public static void main(String[] args) throws Exception {
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      String[] words = line.split("\t");
      if (words[0].equals("join")) {
        Member member = new Member(args[0], args[1], words);
        MEMBERS.put(words[1], member);
        member.start();
      } else {
        MEMBERS.get(words[1]).isLeaving = true;
      }
    }
    for (Member member : MEMBERS.values()) member.isLeaving = true;
    for (Member member : MEMBERS.values()) member.join();
  }

  private static final class Member extends Thread implements ConsumerRebalanceListener {
    private final String member;
    private final String topic;
    private final Properties config = new Properties();
    private volatile boolean isLeaving;

    Member(String bootstrap, String group, String[] words) {
      member = words[1];
      topic = words[3];
      config.put("bootstrap.servers", bootstrap);
      config.put("group.id", group);
      config.put("client.id", member);
      config.put("group.protocol", words[2]);
      if (words.length > 4) config.put("group.instance.id", words[4]);
      config.put("auto.offset.reset", "earliest");
      config.put("enable.auto.commit", "false");
      config.put("fetch.max.wait.ms", "50");
      config.put("metadata.max.age.ms", "1000");
      config.put("key.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
      config.put("value.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
    }

    @Override
    public void run() {
      try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(config)) {
        if (topic.startsWith("~")) consumer.subscribe(new SubscriptionPattern(topic.substring(1)), this);
        else consumer.subscribe(Collections.singletonList(topic), this);
        while (!isLeaving) {
          ConsumerRecords<String, String> records = consumer.poll(Duration.ofMillis(50));
          for (ConsumerRecord<String, String> record : records)
            print("record", member, record.topic(), record.partition(), record.offset(), record.value());
          if (!records.isEmpty()) consumer.commitSync();
        }
      } catch (Exception failure) {
        print("failed", member, failure);
      }
      print("closed", member);
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
      for (TopicPartition each : partitions) print("assigned", member, each.topic(), each.partition());
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
      for (TopicPartition each : partitions) print("revoked", member, each.topic(), each.partition());
    }

    @Override
    public void onPartitionsLost(Collection<TopicPartition> partitions) {
      for (TopicPartition each : partitions) print("lost", member, each.topic(), each.partition());
    }
  }

  private static synchronized void print(Object... words) {
    StringBuilder line = new StringBuilder().append(System.currentTimeMillis());
    for (Object word : words) line.append("\t").append(word);
    System.out.println(line);
  }
}
