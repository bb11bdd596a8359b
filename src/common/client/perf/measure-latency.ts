import { Errors, KafkaError } from '../../protocol/errors.ts';
import type { RecordInput } from '../../record/record.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { LATEST, positionsAt } from '../cluster/list-offsets.ts';
import type { ProducerOptions } from '../producer/partition-sender.ts';
import { RecordProducer } from '../producer/record-producer.ts';
import { RecordReader } from '../consumer/record-reader.ts';
import { TopicLeaders } from '../cluster/topic-leaders.ts';

export interface LatencyTest {
  readonly count: number;
  readonly acks: ProducerOptions['acks'];
  record(timestamp: number): RecordInput;
  /** Called after each record, with the sum of all latencies. */
  onMeasured?(index: number, totalMs: number): void;
}

const PATIENCE_MS = 60_000;

/**
 * Measures end-to-end latency: writes a record, reads it back, and repeats. Resolves to the latencies in ms. No other
 * producer may write to the topic meanwhile.
 */
export async function measureLatency(
  client: ClusterClient,
  topic: string,
  { count, acks = -1, record, onMeasured }: LatencyTest,
): Promise<number[]> {
  const { clock } = client.runtime;
  const producer = new RecordProducer(client, topic, { acks });
  const leaders = new TopicLeaders(client, [topic], { mayCreate: true });
  await leaders.refresh();
  const reader = new RecordReader(client, await positionsAt(client, leaders.partitions, LATEST));
  const latencies: number[] = [];
  let totalMs = 0;
  for (let index = 0; index < count; index++) {
    const sent = record(clock.wallMs());
    const startMs = clock.monotonicMs();
    await producer.send([sent]);
    let read = await reader.poll(PATIENCE_MS);
    while (read.length === 0 && clock.monotonicMs() - startMs < PATIENCE_MS)
      read = await reader.poll(PATIENCE_MS);
    const latencyMs = clock.monotonicMs() - startMs;
    const isSame = read.length === 1 && read[0]!.value?.equals(sent.value ?? Buffer.alloc(0)) === true;
    if (!isSame) {
      throw new KafkaError(
        read.length === 0 ? Errors.REQUEST_TIMED_OUT : Errors.INVALID_RECORD,
        `${read.length} records were read after one was written: does somebody else write to ${topic}?`,
      );
    }
    latencies.push(latencyMs);
    totalMs += latencyMs;
    onMeasured?.(index, totalMs);
  }
  return latencies;
}
