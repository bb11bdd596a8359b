import java.io.BufferedReader;
import java.io.FileReader;
import java.io.InputStreamReader;
import java.io.Reader;
import java.util.List;
import java.util.Properties;
import java.util.StringJoiner;
import org.apache.kafka.clients.admin.Admin;

/**
 * All clients of a migration in one JVM. Reads commands from standard input, and answers each with "done":
 *   start      creates the topics, and starts producers, groups and Kafka Streams
 *   change N   changes every kind of metadata, with N in the new names and values
 *   audit      reads all topics from their start, and the offsets of the groups
 *   drain      ends the producers
 * history.ts describes the other lines that it prints.
 * Arguments: admin.properties client.properties stateDirectory kindsOfGroup
 */
public final class Main {
  public static void main(String[] args) throws Exception {
    // A client that gives up ends the process: the check must not go on without its load.
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    Properties client = read(args[1]);
    List<String> kinds = List.of(args[3].split(","));
    Administrator administrator = new Administrator(Admin.create(read(args[0])), client);
    Load load = new Load(client);
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      String[] words = line.split(" ");
      switch (words[0]) {
        case "start" -> {
          administrator.prepare(kinds);
          load.start(kinds, args[2]);
        }
        case "change" -> administrator.change(Integer.parseInt(words[1]));
        case "audit" -> administrator.audit(kinds);
        case "drain" -> load.drain();
        default -> throw new IllegalArgumentException(line);
      }
      print("done");
    }
    Runtime.getRuntime().halt(0);
  }

  static void print(Object... words) {
    StringJoiner line = new StringJoiner("\t");
    for (Object word : words) line.add(String.valueOf(word));
    System.out.println(line);
  }

  /** Prints an exception that has reached the application. */
  static void report(String client, Throwable error) {
    print("exception", client, error.getClass().getSimpleName(), String.valueOf(error.getMessage()).replace('\n', ' '));
  }

  /** A copy of `base` with more keys and values. */
  static Properties with(Properties base, String... pairs) {
    Properties config = new Properties();
    config.putAll(base);
    for (int i = 0; i < pairs.length; i += 2) config.put(pairs[i], pairs[i + 1]);
    return config;
  }

  private static Properties read(String path) throws Exception {
    Properties config = new Properties();
    try (Reader reader = new FileReader(path)) {
      config.load(reader);
    }
    return with(config, "enable.metrics.push", "false", "metric.reporters", "");
  }
}
