import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.zip.CRC32;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.utils.internals.BufferSupplier;

/**
 * Reads the batches of a segment as the consumer does, and prints a line for each: the CRC-32 of its values, or the error.
 * Argument: the file
 */
public final class Main {
  public static void main(String[] args) throws Exception {
    BufferSupplier buffers = BufferSupplier.create();
    for (var batch : MemoryRecords.readableRecords(ByteBuffer.wrap(Files.readAllBytes(Path.of(args[0])))).batches()) {
      CRC32 values = new CRC32();
      try (var records = batch.streamingIterator(buffers)) {
        while (records.hasNext()) {
          values.update(records.next().value());
        }
        System.out.println(values.getValue());
      } catch (RuntimeException error) {
        System.out.println((error + " " + error.getCause()).replace('\n', ' '));
      }
    }
  }
}
