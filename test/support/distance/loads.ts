import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { silentLogger } from '../../../src/common/base/logger.ts';
import { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { RecordReader } from '../../../src/common/client/consumer/record-reader.ts';
import { RecordProducer } from '../../../src/common/client/producer/record-producer.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import type { ClusterProcess } from '../processes/cluster-process.ts';

/* Loads from the sandbox's own process. Their connections end with it. */

const RECORD_BYTES = 50_000;
const TRICKLE_MS = 50;

export function clientOf({ brokers }: ClusterProcess): ClusterClient {
  const addresses = brokers.map(({ process: { host, port } }) => ({ host, port }));
  return new ClusterClient(new NodeRuntime(), silentLogger, addresses);
}

/** Writes random records, spread evenly over the partitions of a topic. */
export async function fill(cluster: ClusterProcess, topic: string, bytes: number): Promise<void> {
  const producer = new RecordProducer(clientOf(cluster), topic);
  const count = await producer.partitionCount();
  const values = [randomBytes(RECORD_BYTES), randomBytes(RECORD_BYTES)];
  for (let written = 0; written < bytes; written += count * values.length * RECORD_BYTES) {
    const records = Array.from({ length: count }, (_, partition) =>
      values.map(value => ({ partition, key: null, value, timestamp: Date.now() })),
    );
    await producer.send(records.flat());
  }
}

/** Writes a small record to partition 0 every 50 ms, with its number as its value, until the cluster refuses one. */
export class Trickle {
  /** The time of each record's acknowledgement, by its number. In ms since the epoch. */
  readonly acknowledgedMs: number[] = [];

  constructor(cluster: ClusterProcess, topic: string) {
    const producer = new RecordProducer(clientOf(cluster), topic, { timeoutMs: 0 });
    const write = async (): Promise<never> => {
      for (; ; await sleep(TRICKLE_MS)) {
        const value = Buffer.from(`${this.acknowledgedMs.length}`);
        await producer.send([{ partition: 0, key: null, value, timestamp: Date.now() }]);
        this.acknowledgedMs.push(Date.now());
      }
    };
    write().catch(() => {});
  }

  /**
   * Reads a copy of the topic for `ms`. Returns the lag of each record that was acknowledged meanwhile. A record that has
   * not arrived counts with its age.
   */
  async lagsIn(copy: ClusterProcess, topic: string, ms: number): Promise<number[]> {
    const first = this.acknowledgedMs.length;
    const reader = new RecordReader(clientOf(copy), [{ topic, partition: 0, offset: 0 }]);
    const arrivedMs: number[] = [];
    for (const endMs = Date.now() + ms; Date.now() < endMs;)
      for (const { value } of await reader.poll(100)) arrivedMs[Number(`${value}`)] = Date.now();
    return this.acknowledgedMs
      .slice(first)
      .map((timeMs, index) => Math.max(0, (arrivedMs[first + index] ?? Date.now()) - timeMs));
  }
}
