import java.io.IOException;
import java.util.function.Function;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.Network;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts the image with Testcontainers for Java. testcontainers.check.ts describes the input and the output. */
public class Main {
    private static final DockerImageName IMAGE = DockerImageName.parse("odradek:0.4.0");
    private static final DockerImageName APACHE = IMAGE.asCompatibleSubstituteFor("apache/kafka");
    private static final DockerImageName CONFLUENT = IMAGE.asCompatibleSubstituteFor("confluentinc/cp-kafka");

    public static void main(String[] args) throws IOException {
        switch (args[0]) {
            case "apache" -> serve(new KafkaContainer(APACHE), KafkaContainer::getBootstrapServers);
            case "listener" -> serve(
                new KafkaContainer(APACHE).withListener("broker:29092").withNetwork(Network.SHARED),
                KafkaContainer::getBootstrapServers);
            case "confluent" -> serve(new ConfluentKafkaContainer(CONFLUENT), node -> node.getBootstrapServers());
            case "legacy" -> serve(legacy("0.4.0"), node -> node.getBootstrapServers());
            case "legacy-kraft" -> serve(legacy("8.0.0").withKraft(), node -> node.getBootstrapServers());
            default -> throw new IllegalArgumentException(args[0]);
        }
    }

    private static org.testcontainers.containers.KafkaContainer legacy(String tag) {
        return new org.testcontainers.containers.KafkaContainer(CONFLUENT.withTag(tag));
    }

    private static <T extends GenericContainer<?>> void serve(T node, Function<T, String> address) throws IOException {
        try (node) {
            node.start();
            System.out.println("started " + node.getContainerId() + " " + address.apply(node));
            System.in.readAllBytes();
        }
    }
}
