import { copyFileSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { DESCRIBE_PRODUCERS } from '../../../src/common/protocol/messages/61-describe-producers.ts';
import { createTopic } from '../../support/clients/client-records.ts';
import type { BrokerProcess } from '../../support/processes/broker-process.ts';
import { type ReadRecord, readTopic } from '../../support/clients/kcat-records.ts';
import { activeSegmentStart, cleanedUpTo, segmentFiles } from '../../support/logs/log-directory-files.ts';
import { until } from '../../support/runner/until.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import { type DumpedBatch, dumpSegments, segmentBase } from './dumped-log.ts';
import { BATCH_TIME, batch, type RawRecord } from '../../support/wire/raw-batch.ts';
import { WireProducer, type WireProducerOptions } from '../../support/wire/wire-producer.ts';

/** Longer than it takes to compact the topic and to switch its compaction off again. */
const SHORT_HORIZON_MS = 5_000;

/** Two topics with one history: what is to be deleted later goes with the next pass, or not for a day. */
export const COMPACTED_TOPICS = { short: `${SHORT_HORIZON_MS}`, long: '86400000' } as const;
export type CompactedTopic = keyof typeof COMPACTED_TOPICS;
const TOPICS = Object.keys(COMPACTED_TOPICS) as CompactedTopic[];

const PATIENCE_MS = 90_000;
const PATIENCE = { timeout: PATIENCE_MS, interval: 50 };
/** By the records' time; the next segment's is twice as much later, so that brokers roll where the history says. */
const SEGMENT_MS = 3_600_000;
const TOPIC_RESOURCE = 2;
const BROKER_RESOURCE = 4;
const SET = 0;

/** A batch in a form that two brokers' can be compared in. */
type ComparableBatch = Omit<DumpedBatch, 'producerId' | 'deleteHorizonMs' | 'maxTimestamp'> & {
  readonly producer: string;
  readonly hasDeleteHorizon: boolean;
  /** From the start of the history on; a marker has the time of its broker. */
  readonly maxTimestamp: number | 'now';
};

/** What is to be seen of a topic at one point of the history, on either broker. */
export interface CompactedView {
  /** `offset key=value`. */
  readonly committed: string[];
  readonly uncommitted: string[];
  /** `name epoch lastSequence coordinatorEpoch currentTxnStartOffset` of producers that the broker knows. */
  readonly producers: string[];
}

export interface CompactedFiles {
  /** The batches of each segment, by its base offset. */
  readonly batches: Record<number, ComparableBatch[]>;
  /** The aborted transactions of each segment's index. */
  readonly aborted: Record<number, string[]>;
}

/** One broker to which a history of transactions is written, and which compacts it when it is told to. */
export class CompactionSide {
  private readonly broker: BrokerProcess;
  private readonly copies: string;
  private readonly producers = new Map<string, WireProducer>();
  private readonly names = new Map<string, string>();
  private segments = 0;
  private horizonsOver = Promise.resolve();

  /** `copies` is a folder of this side alone. */
  constructor(broker: BrokerProcess, copies: string) {
    this.broker = broker;
    this.copies = copies;
  }

  async createTopics(): Promise<void> {
    for (const topic of TOPICS) {
      await createTopic(this.broker.bootstrap, topic, 1, {
        'cleanup.policy': 'delete',
        'retention.ms': '-1',
        'segment.ms': `${SEGMENT_MS}`,
        'min.cleanable.dirty.ratio': '0',
        'delete.retention.ms': COMPACTED_TOPICS[topic],
        'file.delete.delay.ms': '100',
        'message.timestamp.after.max.ms': `${1_000 * SEGMENT_MS}`,
      });
    }
  }

  /** `null` as the options: idempotent without transactions. */
  async open(name: string, options: WireProducerOptions | null = {}): Promise<void> {
    const producer = await WireProducer.open(this.broker.port, options && name, options ?? {});
    this.producers.set(name, producer);
    this.names.set(`${producer.producerId}`, name);
  }

  async init(name: string): Promise<void> {
    await this.producer(name).init();
    this.names.set(`${this.producer(name).producerId}`, name);
  }

  private producer(name: string): WireProducer {
    const found = this.producers.get(name);
    if (found === undefined) throw new Error(`no producer ${name}`);
    return found;
  }

  /** Adds both topics to the transaction of a producer of the first protocol. */
  async add(name: string): Promise<void> {
    for (const topic of TOPICS) await this.producer(name).addPartitions(topic, 0);
  }

  /** Writes one batch to each topic; `null` is a tombstone. Returns its first offset, which is one for both. */
  async write(name: string, records: Record<string, string | null>, gzip = false): Promise<number> {
    return this.writeEach(
      written => this.producer(name).produce(written.topic, 0, { ...written, gzip }),
      records,
    );
  }

  /** A batch of no producer. */
  async plain(records: Record<string, string | null>): Promise<number> {
    const client = await WireClient.open(this.broker.port, { patienceMs: PATIENCE_MS });
    try {
      return await this.writeEach(async ({ topic, ...written }) => {
        const answer = await client.send(PRODUCE, 11, {
          acks: -1,
          timeoutMs: PATIENCE_MS,
          topicData: [{ name: topic, partitionData: [{ index: 0, records: batch(written) }] }],
        });
        const result = answer.responses[0]!.partitionResponses[0]!;
        if (result.errorCode !== 0) throw new Error(`writing to ${topic}: error ${result.errorCode}`);
        return result.baseOffset;
      }, records);
    } finally {
      client.close();
    }
  }

  private async writeEach(
    write: (what: { topic: string; records: RawRecord[]; baseTimestamp: number }) => Promise<number | bigint>,
    values: Record<string, string | null>,
  ): Promise<number> {
    const records = Object.entries(values).map(([key, value]) => ({ key, value }));
    const baseTimestamp = BATCH_TIME + this.segments * 2 * SEGMENT_MS;
    const offsets = new Set<number>();
    for (const topic of TOPICS) offsets.add(Number(await write({ topic, records, baseTimestamp })));
    const [offset, ...others] = offsets;
    if (others.length > 0) throw new Error(`offsets ${[...offsets]} of one batch`);
    return offset!;
  }

  async end(name: string, committed: boolean): Promise<void> {
    await this.producer(name).end(committed);
    // The answer comes before the markers.
    await until(`${name}'s transaction ends`, async () => !(await this.isOpen(name)), PATIENCE);
  }

  private async isOpen(name: string): Promise<boolean> {
    const id = this.producer(name).producerId;
    const known = (await Promise.all(TOPICS.map(topic => this.describeProducers(topic)))).flat();
    return known.some(
      ({ producerId, currentTxnStartOffset }) => producerId === id && currentTxnStartOffset >= 0,
    );
  }

  /** From here on, what is written goes into another segment. */
  async segment(): Promise<number> {
    this.segments++;
    return this.plain({ [`segment-${this.segments}`]: 'begins' });
  }

  /**
   * Waits until the delete horizons of the topic `short` are over, and compacts once what is dirty below `end`, the base
   * of a segment; by default all but the active segment. Compaction is off at all other times, because Odradek gives
   * expired tombstones a cleaning of their own, and Apache Kafka does not.
   */
  async compact(end?: number): Promise<void> {
    await this.horizonsOver;
    for (const topic of TOPICS) {
      const { dataDirectory } = this.broker;
      const wanted = end ?? activeSegmentStart(dataDirectory, topic, 0);
      await this.configure([[TOPIC_RESOURCE, topic, 'cleanup.policy', 'compact']]);
      await until(
        `${this.broker.name} compacts ${topic} up to ${wanted}`,
        () => cleanedUpTo(dataDirectory, topic, 0) === wanted,
        PATIENCE,
      );
      await this.configure([[TOPIC_RESOURCE, topic, 'cleanup.policy', 'delete']]);
    }
    this.horizonsOver = sleep(SHORT_HORIZON_MS);
  }

  /** Has the broker forget producers that have not written for `ms`, and waits until `names` are forgotten. */
  async expire(ms: number, names: readonly string[]): Promise<void> {
    await this.configure([[BROKER_RESOURCE, '', 'producer.id.expiration.ms', `${ms}`]]);
    await until(
      `${names} are forgotten`,
      async () => {
        const known = (await Promise.all(TOPICS.map(topic => this.describeProducers(topic)))).flat();
        return names.every(name => known.every(({ producerId }) => this.nameOf(producerId) !== name));
      },
      PATIENCE,
    );
  }

  private async configure(
    changes: [type: number, resource: string, key: string, value: string][],
  ): Promise<void> {
    const client = await WireClient.open(this.broker.port, { patienceMs: PATIENCE_MS });
    try {
      const answer = await client.send(INCREMENTAL_ALTER_CONFIGS, 1, {
        resources: changes.map(([resourceType, resourceName, name, value]) => ({
          resourceType,
          resourceName,
          configs: [{ name, configOperation: SET, value }],
        })),
        validateOnly: false,
      });
      const bad = answer.responses.find(({ errorCode }) => errorCode !== 0);
      if (bad !== undefined) throw new Error(`configuring: error ${bad.errorCode} ${bad.errorMessage}`);
    } finally {
      client.close();
    }
  }

  private async describeProducers(topic: CompactedTopic) {
    const client = await WireClient.open(this.broker.port, { patienceMs: PATIENCE_MS });
    try {
      const topics = [{ name: topic, partitionIndexes: [0] }];
      const answer = await client.send(DESCRIBE_PRODUCERS, 0, { topics });
      const partition = answer.topics[0]!.partitions[0]!;
      if (partition.errorCode !== 0) throw new Error(`DescribeProducers: error ${partition.errorCode}`);
      return partition.activeProducers;
    } finally {
      client.close();
    }
  }

  private nameOf(producerId: number | bigint): string {
    return `${producerId}` === '-1' ? 'none' : (this.names.get(`${producerId}`) ?? `producer ${producerId}`);
  }

  /** What clients see now. */
  async look(topic: CompactedTopic): Promise<CompactedView> {
    const read = async (isolation: 'read_committed' | 'read_uncommitted') =>
      (await readTopic(this.broker.bootstrap, topic, PATIENCE_MS, isolation)).map(shown);
    const [producers, committed, uncommitted] = await Promise.all([
      this.describeProducers(topic),
      read('read_committed'),
      read('read_uncommitted'),
    ]);
    return {
      committed,
      uncommitted,
      producers: producers
        .map(each => {
          const { producerEpoch, lastSequence, coordinatorEpoch, currentTxnStartOffset } = each;
          const state = [producerEpoch, lastSequence, coordinatorEpoch, currentTxnStartOffset];
          return `${this.nameOf(each.producerId)} ${state.join(' ')}`;
        })
        .sort(),
    };
  }

  /** Copies the logs and transaction indexes as they are now, for {@link files}. */
  copy(stage: string): void {
    for (const topic of TOPICS) {
      const source = join(this.broker.dataDirectory, `${topic}-0`);
      const target = join(this.copies, stage, `${topic}-0`);
      mkdirSync(target, { recursive: true });
      for (const name of readdirSync(source)) {
        if (/^\d+\.(log|txnindex)$/.test(name)) copyFileSync(join(source, name), join(target, name));
      }
    }
  }

  /** The paths of a stage's copied logs of a topic, in order. */
  copied(stage: string, topic: CompactedTopic): string[] {
    return segmentFiles(join(this.copies, stage), topic, 0).map(name =>
      join(this.copies, stage, `${topic}-0`, name),
    );
  }

  /** What the tool of Apache Kafka says of all that was copied, by stage and topic: `<stage>/<topic>`. */
  async files(stages: readonly string[]): Promise<Map<string, CompactedFiles>> {
    const folders = stages.flatMap(stage =>
      TOPICS.map(topic => [`${stage}/${topic}`, stage, topic] as const),
    );
    const paths = folders.flatMap(([, stage, topic]) => {
      const folder = join(this.copies, stage, `${topic}-0`);
      return readdirSync(folder)
        .sort()
        .map(name => join(folder, name));
    });
    const dumped = await dumpSegments(paths);
    return new Map(
      folders.map(([title, stage, topic]) => {
        const folder = join(this.copies, stage, `${topic}-0`);
        const files: CompactedFiles = { batches: {}, aborted: {} };
        for (const [segment, { batches, aborted }] of dumped) {
          if (!segment.startsWith(`${folder}/`)) continue;
          files.batches[segmentBase(segment)] = batches.map(each => this.comparable(each));
          files.aborted[segmentBase(segment)] = aborted.map(
            ({ producerId, firstOffset, lastOffset, lastStableOffset }) =>
              `${this.nameOf(producerId)} ${firstOffset}-${lastOffset} lso ${lastStableOffset}`,
          );
        }
        return [title, files];
      }),
    );
  }

  private comparable({ producerId, deleteHorizonMs, maxTimestamp, ...fields }: DumpedBatch): ComparableBatch {
    return {
      ...fields,
      producer: this.nameOf(producerId),
      hasDeleteHorizon: deleteHorizonMs !== undefined,
      maxTimestamp: fields.isControl && maxTimestamp > 0 ? 'now' : maxTimestamp - BATCH_TIME,
    };
  }

  async stop(): Promise<void> {
    await this.broker.stop();
  }

  /** Connects the producers again, after a restart of the broker. */
  async reconnect(): Promise<void> {
    for (const producer of this.producers.values()) await producer.reconnect(this.broker.port);
  }

  close(): void {
    for (const producer of this.producers.values()) producer.close();
  }
}

function shown({ offset, timestamp, key, value }: ReadRecord): string {
  return `${offset} ${key}${value === null ? '' : `=${value}`} at ${timestamp - BATCH_TIME}`;
}
