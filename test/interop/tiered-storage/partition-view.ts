import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { FETCH } from '../../../src/common/protocol/messages/01-fetch.ts';
import { LIST_OFFSETS } from '../../../src/common/protocol/messages/02-list-offsets.ts';
import { DESCRIBE_PRODUCERS } from '../../../src/common/protocol/messages/61-describe-producers.ts';
import { batchesOf } from '../../../src/common/record/record-batch.ts';
import type { BrokerProcess } from '../../support/processes/broker-process.ts';
import { WireClient } from '../../support/wire/wire-client.ts';

const COMMITTED = 1;
const LATEST = -1;
const EARLIEST_LOCAL = -4;
const LATEST_TIERED = -5;

/** All that clients can learn about partition 0 of a topic. */
export interface PartitionView {
  /** Each batch, in hex. */
  readonly batches: string[];
  /** The values that a consumer with read_committed gets, by the offset at which it starts. */
  readonly committed: Record<number, string[]>;
  /** The answers of ListOffsets, by isolation level and timestamp. */
  readonly offsets: Record<
    string,
    { errorCode: number; offset: number; timestamp: number; leaderEpoch: number }
  >;
  readonly producers: string[];
}

/** The base offsets of the segments of partition 0 on a broker's disk. */
export function localSegments(broker: BrokerProcess, topic: string): number[] {
  const names = readdirSync(join(broker.dataDirectory, `${topic}-0`)).filter(name => name.endsWith('.log'));
  return names.sort().map(name => Number.parseInt(name, 10));
}

/** Waits until the leader has copied and deleted every segment that it may, so that its answers no longer change. */
export async function waitUntilTiered(broker: BrokerProcess, topic: string): Promise<void> {
  const isTiered = () =>
    withClient(broker, async client => {
      const offsetAt = async (timestamp: number) =>
        (await listOffset(client, topic, timestamp, COMMITTED)).offset;
      const [stable, local, tiered] = [
        await offsetAt(LATEST),
        await offsetAt(EARLIEST_LOCAL),
        await offsetAt(LATEST_TIERED),
      ];
      const [first, second = Infinity] = localSegments(broker, topic);
      return local > 0 && local === first && tiered >= local - 1 && second > stable
        ? 'yes'
        : { stable, local, tiered, first, second };
    });
  await expect.poll(isTiered, { interval: 200, message: `${broker.name} tiers ${topic}` }).toBe('yes');
}

export function viewOf(
  broker: BrokerProcess,
  topic: string,
  timestamps: readonly number[],
): Promise<PartitionView> {
  return withClient(broker, async client => {
    const view: PartitionView = { batches: [], committed: {}, offsets: {}, producers: [] };
    for (const isolation of [0, COMMITTED]) {
      for (const timestamp of [-1, -2, -3, -4, -5, -6, 0, ...timestamps]) {
        const ask = () => listOffset(client, topic, timestamp, isolation);
        const answer = await ask();
        // Apache Kafka now and then ends a look-up in the tier with this error, long before its time limit.
        const isEarlyTimeout =
          broker.name.startsWith('apache') && answer.errorCode === Errors.REQUEST_TIMED_OUT;
        view.offsets[`${isolation} ${timestamp}`] = isEarlyTimeout ? await ask() : answer;
      }
    }
    // Both kinds of broker name the end of the log with the epoch of the present leader, which each start raises.
    for (const isolation of [0, COMMITTED]) view.offsets[`${isolation} ${LATEST}`]!.leaderEpoch = -1;
    const [end, stable] = [view.offsets['0 -1']!.offset, view.offsets['1 -1']!.offset];
    for await (const { batch } of read(client, topic, 0, end, 0))
      view.batches.push(batch.bytes.toString('hex'));
    for (let start = 0; start < stable; start += 23) {
      const values: string[] = [];
      for await (const { batch, isAborted } of read(client, topic, start, stable, COMMITTED)) {
        if (!batch.isControlBatch && !isAborted)
          values.push(...[...batch.records()].map(({ value }) => String(value)));
      }
      view.committed[start] = values;
    }
    const body = { topics: [{ name: topic, partitionIndexes: [0] }] };
    const { topics } = await client.send(DESCRIBE_PRODUCERS, 0, body);
    for (const { producerId, producerEpoch, lastSequence, currentTxnStartOffset } of topics[0]!.partitions[0]!
      .activeProducers) {
      view.producers.push(`${producerId} ${producerEpoch} ${lastSequence} ${currentTxnStartOffset}`);
    }
    view.producers.sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10));
    return view;
  });
}

export async function withClient<T>(
  broker: BrokerProcess,
  use: (client: WireClient) => Promise<T>,
): Promise<T> {
  const client = await WireClient.open(broker, { patienceMs: 40_000 });
  try {
    return await use(client);
  } finally {
    client.close();
  }
}

async function listOffset(client: WireClient, name: string, timestamp: number, isolationLevel: number) {
  const topics = [{ name, partitions: [{ partitionIndex: 0, timestamp }] }];
  const body = { replicaId: -1, isolationLevel, topics, timeoutMs: 30_000 };
  const answer = (await client.send(LIST_OFFSETS, 11, body)).topics[0]!.partitions[0]!;
  const { errorCode, leaderEpoch } = answer;
  return { errorCode, offset: Number(answer.offset), timestamp: Number(answer.timestamp), leaderEpoch };
}

/** Reads as Java's consumer does: each answer by itself says which of its batches are aborted. */
async function* read(client: WireClient, topic: string, start: number, end: number, isolationLevel: number) {
  for (let fetchOffset = start, empty = 0; fetchOffset < end; empty++) {
    expect(empty, `fetches without records at ${fetchOffset}`).toBeLessThan(20);
    const topics = [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 700 }] }];
    const body = { maxWaitMs: 500, minBytes: 1, isolationLevel, topics };
    const answer = (await client.send(FETCH, 12, body)).responses[0]!.partitions[0]!;
    expect(answer.errorCode, `the fetch at ${fetchOffset}`).toBe(0);
    const aborted = [...(answer.abortedTransactions ?? [])];
    for (const batch of batchesOf(answer.records ?? Buffer.alloc(0))) {
      const slot = aborted.findIndex(
        each => each.producerId === batch.producerId && each.firstOffset <= batch.lastOffset,
      );
      if (batch.isControlBatch && slot >= 0) aborted.splice(slot, 1);
      if (batch.baseOffset < end) yield { batch, isAborted: slot >= 0 };
      fetchOffset = Number(batch.nextOffset);
      empty = 0;
    }
  }
}
