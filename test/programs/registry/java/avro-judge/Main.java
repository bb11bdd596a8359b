import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedOutputStream;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/**
 * Reads lines with a JSON list of two schemas. For each line, it prints a list of both schemas as Avro prints them
 * (null for an invalid one), whether the first reads the second, and whether the second reads the first.
 */
public class Main {
  public static void main(String[] args) throws Exception {
    ObjectMapper json = new ObjectMapper();
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    PrintStream out = new PrintStream(new BufferedOutputStream(System.out), false, StandardCharsets.UTF_8);
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      JsonNode pair = json.readTree(line);
      Schema first = parsed(pair.get(0).textValue());
      Schema second = parsed(pair.get(1).textValue());
      out.println(json.writeValueAsString(
          Arrays.asList(printed(first), printed(second), reads(first, second), reads(second, first))));
    }
    out.flush();
  }

  private static Schema parsed(String text) {
    try {
      return new Schema.Parser().parse(text);
    } catch (RuntimeException | StackOverflowError invalid) {
      return null;
    }
  }

  private static String printed(Schema schema) {
    return schema == null ? null : schema.toString();
  }

  private static Object reads(Schema reader, Schema writer) {
    if (reader == null || writer == null) return null;
    try {
      return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType()
          == SchemaCompatibility.SchemaCompatibilityType.COMPATIBLE;
    } catch (AvroRuntimeException ambiguous) {
      // A field's name and aliases match several fields of a writer's record, even of one in another branch of a union.
      return "none";
    }
  }
}
