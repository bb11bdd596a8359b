import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterClient } from '../../src/common/client/cluster/cluster-client.ts';
import { fetchFrom } from '../../src/common/client/cluster/fetch.ts';
import { LATEST, offsetsAt } from '../../src/common/client/cluster/list-offsets.ts';
import { writeInt64 } from '../../src/common/base/int64.ts';
import {
  BASE_SEQUENCE_POSITION,
  batchesOf,
  PRODUCER_EPOCH_POSITION,
  PRODUCER_ID_POSITION,
  RecordBatch,
} from '../../src/common/record/record-batch.ts';
import { produceEach } from '../support/load/produce-each.ts';
import type { AtEnd } from './bench-case.ts';
import { Channel } from '../support/load/channel.ts';
import { checkProduced, MovingFetch, produceFrame } from '../support/load/prebuilt-requests.ts';

const PATIENCE_MS = 300_000;
const LOOK_EVERY_MS = 20;

/** A topic whose partitions all get the same batches, in turn. The batches have equal numbers of records. */
export interface Filling {
  readonly topic: string;
  readonly partitions: number;
  readonly batches: readonly Buffer[];
  /** The number of batches in each partition. */
  readonly depth: number;
}

const recordsPerBatch = ({ batches }: Filling): number => new RecordBatch(batches[0]!).count;
export const recordsOf = (filling: Filling): number =>
  filling.partitions * filling.depth * recordsPerBatch(filling);

/** The request with batch number `index` of the whole topic, from an idempotent producer. */
function requestOf(filling: Filling, index: number): Buffer {
  const { topic, partitions, batches } = filling;
  const turn = Math.floor(index / partitions);
  const records = Buffer.from(batches[turn % batches.length]!);
  writeInt64(records, PRODUCER_ID_POSITION, 1);
  records.writeInt16BE(0, PRODUCER_EPOCH_POSITION);
  records.writeInt32BE(turn * recordsPerBatch(filling), BASE_SEQUENCE_POSITION);
  new RecordBatch(records).updateCrc();
  return produceFrame(topic, [{ index: index % partitions, records }]);
}

export function fill(port: number, filling: Filling): Promise<void> {
  return produceEach(port, filling.partitions * filling.depth, 5, index => requestOf(filling, index));
}

/** Waits until the copy has at least `count` records, and returns their number. */
export async function awaitRecords(
  client: ClusterClient,
  port: number,
  { topic, partitions }: Filling,
  count: number,
  lookEveryMs = LOOK_EVERY_MS,
): Promise<number> {
  const queries = Array.from({ length: partitions }, (_, partition) => ({
    topic,
    partition,
    timestamp: LATEST,
  }));
  for (const deadline = performance.now() + PATIENCE_MS; ; await sleep(lookEveryMs)) {
    const ends = await offsetsAt(client, { host: '127.0.0.1', port }, queries, false);
    const copied = ends.reduce((sum, [, end]) => sum + ('offset' in end ? Number(end.offset) : 0), 0);
    if (copied >= count) return copied;
    if (performance.now() > deadline) throw new Error(`the copy has only ${copied} of ${count} records`);
  }
}

/** Throws unless each partition of the copy has exactly the parts of the source, in order. `partsOf` divides a batch. */
export async function checkCopy(
  client: ClusterClient,
  port: number,
  { topic, partitions, batches, depth }: Filling,
  partsOf: (batch: RecordBatch) => Buffer[],
): Promise<void> {
  const expected = batches.flatMap(bytes => partsOf(new RecordBatch(bytes)));
  for (let partition = 0; partition < partitions; partition++) {
    let [offset, end, count] = [0, 1, 0];
    while (offset < end) {
      const query = { positions: [{ topic, partition, offset }], maxBytes: 8 * 2 ** 20 };
      const [answer] = await fetchFrom(client, 'read the copy', { host: '127.0.0.1', port }, query);
      end = Number(answer!.highWatermark);
      for (const batch of batchesOf(answer!.bytes)) {
        if (!partsOf(batch).every(part => part.equals(expected[count++ % expected.length]!)))
          throw new Error(`the copy of partition ${partition} differs in the batch at ${batch.baseOffset}`);
        offset = Number(batch.nextOffset);
      }
    }
    if (count !== (depth * expected.length) / batches.length)
      throw new Error(`the copy of partition ${partition} ends at offset ${end}`);
  }
}

/**
 * Writes a filling to the source, one batch every `everyMs`, while a consumer reads the copy. Returns for each batch the
 * ms from the source's acknowledgement until the consumer has its last record. `first` batches are there already.
 */
export async function lagsOf(
  sourcePort: number,
  targetPort: number,
  filling: Filling,
  first: number,
  everyMs: number,
): Promise<number[]> {
  const { topic, partitions, depth } = filling;
  const [count, records] = [partitions * depth, recordsPerBatch(filling)];
  const acknowledgedMs: number[] = [];
  /** By partition, for each of its batches. */
  const seenMs = Array.from({ length: partitions }, (): number[] => []);
  const fetch = new MovingFetch(topic, [...seenMs.keys()], 500);
  let failure: unknown;
  const open = (port: number, onAnswer: (answer: Buffer, start: number) => void) =>
    new Channel({ port }, { onAnswer, onFailure: error => (failure = error) });
  const producer = open(sourcePort, (answer, start) => {
    checkProduced(answer, start);
    acknowledgedMs.push(performance.now());
  });
  const consumer = open(targetPort, (answer, start) => {
    fetch.take(answer, start);
    for (const [partition, times] of seenMs.entries())
      while ((times.length + 1) * records <= fetch.offsetOf(partition)) times.push(performance.now());
    consumer.write(fetch.request);
  });
  try {
    consumer.write(fetch.request);
    const startMs = performance.now();
    for (let tick = 0; acknowledgedMs.length < count - first || seenMs.flat().length < count; tick++) {
      if (failure !== undefined) throw failure;
      if (tick * everyMs > PATIENCE_MS) throw new Error('the copy does not get the new records');
      if (first + tick < count) producer.write(requestOf(filling, first + tick));
      await sleep(Math.max(0, startMs + (tick + 1) * everyMs - performance.now()));
    }
  } finally {
    producer.end();
    consumer.end();
  }
  return acknowledgedMs.map((ms, tick) => {
    const index = first + tick;
    return Math.max(0, seenMs[index % partitions]![Math.floor(index / partitions)]! - ms);
  });
}

/** Starts a proxy whose connections together carry `bytesPerSecond` from the broker to its clients. */
export async function slowLink(
  port: number,
  brokerPort: number,
  bytesPerSecond: number,
  atEnd: AtEnd,
): Promise<void> {
  let freeAtMs = 0;
  async function* throttled(chunks: AsyncIterable<Buffer>) {
    for await (const chunk of chunks) {
      // A late timer must not slow the link down, so it may make up for 20 ms.
      freeAtMs = Math.max(freeAtMs, performance.now() - 20) + (1000 * chunk.length) / bytesPerSecond;
      await sleep(Math.max(0, freeAtMs - performance.now()));
      yield chunk;
    }
  }
  const server = createServer({ noDelay: true }, client => {
    const broker = connect({ port: brokerPort, host: '127.0.0.1', noDelay: true });
    pipeline(client, broker, () => {});
    pipeline(broker, throttled, client, () => {});
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  atEnd(() => server.close());
}
