import type { RecordInput } from '../../record/record.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import type { ProducerOptions } from '../producer/partition-sender.ts';
import { RecordProducer } from '../producer/record-producer.ts';

export interface ProducerLoad {
  readonly topic: string;
  /** The number of records to write. */
  readonly count: number;
  /** Records a second; `Infinity` for no limit. */
  readonly rate: number;
  /** The approximate size of one batch. */
  readonly batchBytes: number;
  readonly producer: ProducerOptions;
  /** With `producer.transaction`: a transaction is committed when it has been open for this long, and at the end. */
  readonly transactionMs?: number | undefined;
  /** Makes the record with this number. */
  record(index: number, nowMs: number): RecordInput;
  /** Called after each successful write. */
  onWritten(latencyMs: number, records: number, bytes: number): void;
  isOver(): boolean;
}

/** The number of concurrent requests. Each has its own producer, so that they do not wait for each other. */
const LANES = 8;

/** Writes records at a steady rate. Rejects with `KafkaError` if the cluster refuses some. */
export async function produceLoad(client: ClusterClient, load: ProducerLoad): Promise<void> {
  const { clock } = client.runtime;
  const startMs = clock.monotonicMs();
  let next = 0;
  const { transaction } = load.producer;
  let begunMs: number | undefined;
  const run = async (): Promise<void> => {
    const producer = new RecordProducer(client, load.topic, load.producer);
    while (next < load.count && !load.isOver()) {
      const createdMs = clock.monotonicMs();
      const due = Math.min(load.count, Math.floor(((createdMs - startMs) * load.rate) / 1000) + 1);
      if (next >= due) {
        await client.pause(Math.max(1, 1000 / load.rate));
        continue;
      }
      const records: RecordInput[] = [];
      const nowMs = clock.wallMs();
      let bytes = 0;
      while (next < due && (bytes < load.batchBytes || records.length === 0)) {
        const record = load.record(next++, nowMs);
        records.push(record);
        bytes += (record.key?.length ?? 0) + (record.value?.length ?? 0);
      }
      await producer.send(records);
      load.onWritten(clock.monotonicMs() - createdMs, records.length, bytes);
      begunMs ??= createdMs;
      if (transaction !== undefined && clock.monotonicMs() - begunMs >= (load.transactionMs ?? 0)) {
        await transaction.commit();
        begunMs = undefined;
      }
    }
  };
  // A transactional id allows only one producer.
  await Promise.all(Array.from({ length: transaction === undefined ? LANES : 1 }, run));
  await transaction?.commit();
}

const LETTERS = 26;
const POOL_BYTES = 64 * 1024;

/** Makes values of random capital letters. They are slices of one buffer, so making them costs almost nothing. */
export function randomValues(randomBytes: (size: number) => Buffer, size: number): (index: number) => Buffer {
  const pool = randomBytes(POOL_BYTES + size).map(byte => 65 + (byte % LETTERS));
  // The prime stride makes consecutive values start far apart.
  return index => pool.subarray((index * 7919) % POOL_BYTES, ((index * 7919) % POOL_BYTES) + size) as Buffer;
}
