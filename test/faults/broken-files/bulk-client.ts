import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { ConfigResourceType } from '../../../src/broker/metadata/config-resource.ts';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import { FETCH } from '../../../src/common/protocol/messages/01-fetch.ts';
import { LIST_OFFSETS } from '../../../src/common/protocol/messages/02-list-offsets.ts';
import { CREATE_TOPICS } from '../../../src/common/protocol/messages/19-create-topics.ts';
import { DELETE_RECORDS } from '../../../src/common/protocol/messages/21-delete-records.ts';
import { WRITE_TXN_MARKERS } from '../../../src/common/protocol/messages/27-write-txn-markers.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import type { DrawnPartition } from './drawn-partition.ts';
import { Reading } from './reading.ts';

const timeoutMs = 90_000;
/** How long a request is repeated while no partition makes progress. */
const PATIENCE_MS = 30_000;
const RETRIED: readonly number[] = [
  Errors.UNKNOWN_TOPIC_OR_PARTITION,
  Errors.LEADER_NOT_AVAILABLE,
  Errors.NOT_LEADER_OR_FOLLOWER,
  Errors.KAFKA_STORAGE_ERROR,
  Errors.OFFSET_NOT_AVAILABLE,
];
const EARLIEST = -2;

type Configs = Readonly<Record<string, string>>;
/** By the name of the partition. */
export type ByPartition<Value> = Map<string, Value>;

/** A client of one broker that puts many partitions into each request. */
export class BulkClient {
  private readonly wire: WireClient;

  private constructor(wire: WireClient) {
    this.wire = wire;
  }

  /** The connection ends with the broker. */
  static async open(port: number): Promise<BulkClient> {
    return new BulkClient(await WireClient.open(port, { patienceMs: timeoutMs }));
  }

  async createTopic(name: string, numPartitions: number, configs: Configs): Promise<void> {
    const topics = [{ name, numPartitions, replicationFactor: 1, configs: listOf(configs) }];
    const response = await this.wire.send(CREATE_TOPICS, 5, {
      topics,
      timeoutMs,
    });
    expect(response.topics).toMatchObject([{ errorCode: 0 }]);
  }

  /** Sets keys of a topic, or of all brokers if the name is empty. */
  async configure(resourceName: string, configs: Configs): Promise<void> {
    const resourceType = resourceName === '' ? ConfigResourceType.BROKER : ConfigResourceType.TOPIC;
    const resources = [
      { resourceType, resourceName, configs: listOf(configs).map(each => ({ ...each, configOperation: 0 })) },
    ];
    const { responses } = await this.wire.send(INCREMENTAL_ALTER_CONFIGS, 1, { resources });
    expect(responses).toMatchObject([{ errorCode: 0 }]);
  }

  /** Writes one batch to each partition. Returns the base offsets of the acknowledged batches. */
  async produce(partitions: readonly DrawnPartition[], producerId?: number): Promise<ByPartition<number>> {
    const drafts = new Map(partitions.map(partition => [partition.name, partition.draft(producerId)]));
    const offsets: ByPartition<number> = new Map();
    await untilDone(partitions, async (left, done) => {
      const { responses } = await this.wire.send(PRODUCE, 9, {
        transactionalId: producerId === undefined ? null : String(producerId),
        acks: -1,
        timeoutMs,
        topicData: byTopic(left, ({ index, name }) => ({ index, records: drafts.get(name)!.bytes })).map(
          ({ name, partitions }) => ({ name, partitionData: partitions }),
        ),
      });
      for (const { name, partitionResponses } of responses) {
        for (const { index, errorCode, baseOffset } of partitionResponses) {
          if (!RETRIED.includes(errorCode)) done.add(`${name}-${index}`);
          if (errorCode === 0) offsets.set(`${name}-${index}`, Number(baseOffset));
        }
      }
    });
    for (const [name, offset] of offsets) drafts.get(name)!.acknowledge(offset);
    return offsets;
  }

  /** Writes markers as a coordinator does, so that each partition has transactions of its own. */
  async endTransactions(
    partitions: readonly DrawnPartition[],
    producerId: number,
    isCommit: boolean,
  ): Promise<void> {
    const ending = partitions.filter(partition => partition.endTransaction(producerId, isCommit));
    if (ending.length === 0) return;
    const topics = byTopic(ending, ({ index }) => index).map(({ name, partitions }) => ({
      name,
      partitionIndexes: partitions,
    }));
    const { markers } = await this.wire.send(WRITE_TXN_MARKERS, 1, {
      markers: [{ producerId, producerEpoch: 0, transactionResult: isCommit, topics, coordinatorEpoch: 0 }],
    });
    expectNoErrors(markers[0]!.topics);
  }

  async deleteRecords(partitions: readonly DrawnPartition[]): Promise<void> {
    const topics = byTopic(partitions, ({ index, deletedBelow }) => ({
      partitionIndex: index,
      offset: deletedBelow,
    }));
    expectNoErrors((await this.wire.send(DELETE_RECORDS, 2, { topics, timeoutMs })).topics);
  }

  /** Waits until the partitions have a leader. A partition that gets none is left out. */
  async startOffsets(partitions: readonly DrawnPartition[]): Promise<ByPartition<number>> {
    const offsets: ByPartition<number> = new Map();
    await untilDone(partitions, async (left, done) => {
      const { topics } = await this.wire.send(LIST_OFFSETS, 3, {
        replicaId: -1,
        isolationLevel: 0,
        topics: byTopic(left, ({ index }) => ({ partitionIndex: index, timestamp: EARLIEST })),
      });
      for (const { name, partitions: answers } of topics) {
        for (const { partitionIndex, errorCode, offset } of answers) {
          if (!RETRIED.includes(errorCode)) done.add(`${name}-${partitionIndex}`);
          if (errorCode === 0) offsets.set(`${name}-${partitionIndex}`, Number(offset));
        }
      }
    });
    return offsets;
  }

  /** Reads the partitions at both isolation levels. */
  async readFromStart(partitions: readonly DrawnPartition[]): Promise<ByPartition<Reading>[]> {
    const starts = await this.startOffsets(partitions);
    return [await this.read(partitions, starts, false), await this.read(partitions, starts, true)];
  }

  /** Reads each partition until its consumer gets no further. */
  async read(
    partitions: readonly DrawnPartition[],
    from: ByPartition<number>,
    isCommitted: boolean,
  ): Promise<ByPartition<Reading>> {
    const readings = new Map(
      partitions.map(({ name }) => [name, new Reading(from.get(name) ?? 0, isCommitted)]),
    );
    await untilDone(partitions, async (left, done) => {
      const { responses } = await this.wire.send(FETCH, 11, {
        maxWaitMs: 0,
        minBytes: 0,
        maxBytes: 2 ** 25,
        isolationLevel: Number(isCommitted),
        sessionId: 0,
        sessionEpoch: -1,
        topics: byTopic(left, ({ index, name }) => ({
          partition: index,
          fetchOffset: readings.get(name)!.position,
          partitionMaxBytes: 2 ** 16,
        })).map(({ name, partitions }) => ({ topic: name, partitions })),
        forgottenTopicsData: [],
        rackId: '',
      });
      for (const { topic, partitions: answers } of responses) {
        for (const fetched of answers) {
          const name = `${topic}-${fetched.partitionIndex}`;
          if (!readings.get(name)!.take(fetched) && !RETRIED.includes(fetched.errorCode)) done.add(name);
        }
      }
    });
    return readings;
  }
}

/** Repeats `ask` for the partitions whose names it has not added to `done`. */
async function untilDone(
  partitions: readonly DrawnPartition[],
  ask: (left: readonly DrawnPartition[], done: Set<string>) => Promise<void>,
): Promise<void> {
  const done = new Set<string>();
  for (let progressMs = performance.now(); done.size < partitions.length;) {
    const before = done.size;
    await ask(
      partitions.filter(({ name }) => !done.has(name)),
      done,
    );
    if (done.size > before) progressMs = performance.now();
    else if (performance.now() - progressMs > PATIENCE_MS) return;
    else await sleep(20);
  }
}

function byTopic<Part>(
  partitions: readonly DrawnPartition[],
  partOf: (partition: DrawnPartition) => Part,
): { name: string; partitions: Part[] }[] {
  return Array.from(new Set(partitions.map(({ topic }) => topic)), name => ({
    name,
    partitions: partitions.filter(({ topic }) => topic === name).map(partOf),
  }));
}

function listOf(configs: Configs): { name: string; value: string }[] {
  return Object.entries(configs).map(([name, value]) => ({ name, value }));
}

function expectNoErrors(topics: readonly { partitions: readonly { errorCode: number }[] }[]): void {
  expect(topics.flatMap(({ partitions }) => partitions).filter(({ errorCode }) => errorCode !== 0)).toEqual(
    [],
  );
}
