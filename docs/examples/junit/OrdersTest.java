import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;

class OrdersTest {
  private final KafkaCluster kafka = KafkaCluster.SHARED;

  @Test
  void anOrderIsWrittenOnceAlthoughItsAnswerIsLost() throws Exception {
    try (var producer = new KafkaProducer<>(kafka.settings(), new StringSerializer(), new StringSerializer())) {
      kafka.call("loseNextAnswer", Map.of("api", "Produce"));
      assertEquals(0, producer.send(new ProducerRecord<>("orders", "tea")).get().offset());
      assertEquals(1, producer.send(new ProducerRecord<>("orders", "cake")).get().offset());
    }
  }
}
