import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.kafka.annotation.EnableKafka;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.config.ConcurrentKafkaListenerContainerFactory;
import org.springframework.kafka.config.TopicBuilder;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaAdmin;
import org.springframework.kafka.core.KafkaTemplate;

/**
 * The first thing that users of spring-kafka do: a topic as a bean, a template that sends, a listener that receives; and a
 * transaction. Argument: bootstrap address.
 */
public class Main {
  static String bootstrap;
  static final CountDownLatch RECEIVED = new CountDownLatch(3);

  @Configuration
  @EnableKafka
  public static class Application {
    @Bean
    public KafkaAdmin admin() {
      KafkaAdmin admin = new KafkaAdmin(Map.of("bootstrap.servers", bootstrap));
      admin.setFatalIfBrokerNotAvailable(true);
      return admin;
    }

    @Bean
    public NewTopic topic() {
      return TopicBuilder.name("spring").partitions(3).build();
    }

    @Bean
    public KafkaTemplate<String, String> template() {
      return new KafkaTemplate<>(new DefaultKafkaProducerFactory<>(producer()));
    }

    @Bean
    public KafkaTemplate<String, String> transactional() {
      DefaultKafkaProducerFactory<String, String> factory = new DefaultKafkaProducerFactory<>(producer());
      factory.setTransactionIdPrefix("spring-");
      return new KafkaTemplate<>(factory);
    }

    @Bean
    public ConcurrentKafkaListenerContainerFactory<String, String> kafkaListenerContainerFactory() {
      ConcurrentKafkaListenerContainerFactory<String, String> factory = new ConcurrentKafkaListenerContainerFactory<>();
      factory.setConsumerFactory(new DefaultKafkaConsumerFactory<>(Map.of(
          "bootstrap.servers", bootstrap, "auto.offset.reset", "earliest", "isolation.level", "read_committed",
          "key.deserializer", StringDeserializer.class, "value.deserializer", StringDeserializer.class)));
      return factory;
    }

    /** The second topic is made on demand. */
    @KafkaListener(id = "spring", topics = {"spring", "spring-on-demand"})
    public void receive(String value) {
      RECEIVED.countDown();
    }

    private static Map<String, Object> producer() {
      return Map.of("bootstrap.servers", bootstrap, "key.serializer", StringSerializer.class,
          "value.serializer", StringSerializer.class);
    }
  }

  interface Action {
    void run() throws Exception;
  }

  static void walk(String method, Action action) {
    long startedAt = System.nanoTime();
    String outcome = "ok";
    String text = "";
    try {
      action.run();
    } catch (Exception failure) {
      outcome = failure.getClass().getSimpleName();
      text = String.valueOf(failure.getMessage()).replaceAll("[^ -~]|[\"\\\\]", " ");
    }
    System.out.printf("{\"method\": \"%s\", \"case\": \"\", \"outcome\": \"%s\", \"text\": \"%s\", \"ms\": %d}%n",
        method, outcome, text, (System.nanoTime() - startedAt) / 1_000_000);
  }

  @SuppressWarnings("unchecked")
  public static void main(String[] arguments) {
    bootstrap = arguments[0];
    AnnotationConfigApplicationContext context = new AnnotationConfigApplicationContext();
    context.register(Application.class);
    walk("ApplicationContext.refresh", context::refresh);
    walk("KafkaTemplate.send", () -> {
      KafkaTemplate<String, String> template = context.getBean("template", KafkaTemplate.class);
      for (String topic : List.of("spring", "spring-on-demand")) template.send(topic, "v").get(30, TimeUnit.SECONDS);
    });
    walk("KafkaTemplate.executeInTransaction", () -> {
      KafkaTemplate<String, String> template = context.getBean("transactional", KafkaTemplate.class);
      template.executeInTransaction(operations -> operations.send("spring", "v"));
    });
    walk("KafkaListener", () -> {
      if (!RECEIVED.await(60, TimeUnit.SECONDS)) throw new Exception(RECEIVED.getCount() + " records are missing");
    });
    walk("ApplicationContext.close", context::close);
  }
}
