import com.google.gson.Gson;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.Map;

/** A cluster for all tests of a JVM, which ends with the JVM. Usage: mvn test, with odradek on the PATH. */
record KafkaCluster(String controlUrl, Map<String, Map<String, Object>> clientSettings) {
  static final KafkaCluster SHARED = start();

  private static KafkaCluster start() {
    // Under `odradek dev -- mvn test` there is a cluster already.
    String line = System.getenv("ODRADEK_CLUSTER");
    try {
      if (line == null) {
        var command = new ProcessBuilder("odradek", "dev", "--port", "0", "--topic", "orders");
        Process process = command.start();
        line = process.inputReader().readLine();
        if (line == null) throw new IOException(new String(process.getErrorStream().readAllBytes()));
      }
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
    return new Gson().fromJson(line, KafkaCluster.class);
  }

  /** The settings for a producer, a consumer or an admin client. */
  Map<String, Object> settings() {
    return clientSettings.get("java");
  }

  /** Calls a method, such as call("leaderOf", Map.of("topic", "orders")), and returns its JSON. */
  String call(String method, Map<String, ?> fields) throws IOException, InterruptedException {
    var request = HttpRequest.newBuilder(URI.create(controlUrl + "/" + method))
        .header("Content-Type", "application/json")
        .POST(HttpRequest.BodyPublishers.ofString(new Gson().toJson(fields)));
    var answer = HttpClient.newHttpClient().send(request.build(), HttpResponse.BodyHandlers.ofString());
    if (answer.statusCode() != 200) throw new IOException(answer.body());
    return answer.body();
  }
}
