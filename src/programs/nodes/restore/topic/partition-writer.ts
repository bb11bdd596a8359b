import { compare64, type Offset } from '../../../../common/base/int64.ts';
import { ToolError } from '../../../../common/base/tool-error.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { partitionKey, type TopicPartition } from '../../../../common/client/cluster/topic-partition.ts';
import { RecordProducer, type RoutedRecord } from '../../../../common/client/producer/record-producer.ts';
import type { CompressionType } from '../../../../common/compression/compression-type.ts';
import type { RecordBatch } from '../../../../common/record/record-batch.ts';

const SEND_BYTES = 1024 * 1024;
const SEND_RECORDS = 10_000;
/** A restore should outlast the restart of a broker. */
const RETRY_MS = 120_000;

export interface PartitionInput {
  readonly batches: AsyncIterable<RecordBatch>;
  /** Records below this offset were deleted. The first batch may have some. */
  readonly logStartOffset: Offset;
  /** Offsets of the original whose new values are wanted. */
  readonly positions: readonly Offset[];
  onRecords(count: number): void;
}

export interface WrittenPartition {
  readonly records: number;
  /** Whether each record has its old offset. */
  readonly keepsOffsets: boolean;
  /** For each of the `positions`, the new offset of the first record at or after it. */
  readonly positions: ReadonlyMap<Offset, number>;
}

/** Produces records into an empty partition, so that they get the offsets from 0 on. Rejects if they get others. */
export async function writePartition(
  client: ClusterClient,
  { topic, partition }: TopicPartition,
  input: PartitionInput,
): Promise<WrittenPartition> {
  const ahead = input.positions.toSorted((a, b) => compare64(b, a));
  const positions = new Map<Offset, number>();
  let producer: RecordProducer | undefined;
  let unsent: RoutedRecord[] = [];
  let unsentBytes = 0;
  let written = 0;
  let keepsOffsets = true;
  const send = async (compression: CompressionType): Promise<void> => {
    producer ??= new RecordProducer(client, topic, { compression, timeoutMs: RETRY_MS });
    for (const { firstOffset, records } of await producer.send(unsent)) {
      if (firstOffset !== -1 && firstOffset !== written) {
        throw new ToolError(
          `another producer has written to ${partitionKey(topic, partition)}: a record that belongs at offset ${written} has got ${firstOffset}`,
        );
      }
      written += records.length;
    }
    input.onRecords(unsent.length);
    unsent = [];
    unsentBytes = 0;
  };
  let compression: CompressionType = 0;
  for await (const batch of input.batches) {
    compression = batch.compressionType;
    for (const { offset, timestamp, key, value, headers } of batch.records()) {
      if (offset < input.logStartOffset) continue;
      const newOffset = written + unsent.length;
      while (ahead.length > 0 && ahead.at(-1)! <= offset) positions.set(ahead.pop()!, newOffset);
      keepsOffsets &&= offset === newOffset;
      unsent.push({ partition, timestamp, key, value, headers });
      unsentBytes += (key?.length ?? 0) + (value?.length ?? 0);
    }
    unsentBytes += batch.sizeInBytes;
    if (unsentBytes >= SEND_BYTES || unsent.length >= SEND_RECORDS) await send(compression);
  }
  if (unsent.length > 0) await send(compression);
  for (const position of ahead) positions.set(position, written);
  return { records: written, keepsOffsets, positions };
}
