import { setTimeout as sleep } from 'node:timers/promises';
import { PARTITIONS } from '../../support/traffic/arena.ts';
import { Traffic } from '../../support/traffic/traffic.ts';
import { problemsIn } from '../../support/traffic/traffic-problems.ts';
import { NUMBERED_TOPIC, NumberedTransactions } from '../../support/traffic/numbered-transactions.ts';
import { committedOffsets, createTopic } from '../../support/processes/cluster-process-admin.ts';
import { readTopic } from '../../support/clients/kcat-records.ts';
import { KeyedTopic } from './keyed-topic.ts';
import { MirroredSource } from './mirrored-source.ts';
import { MONTH_MS, PATIENCE_MS, type Fleet } from './fleet.ts';

const RECORDS_PER_SECOND = 2;
const TRANSACTION_PAUSE_MS = 1_000;
const WRITE_INTERVAL_MS = 3_000;
export const COMPACT = { 'cleanup.policy': 'compact' };
/** Each of the first four brokers has a replica of each topic with these partitions. */
const SPREAD = [
  [1, 2, 3],
  [2, 3, 4],
  [4, 1, 2],
];

/**
 * The clients of a month. franz-go writes and reads a plain topic in a group, and commits and aborts
 * transactions. kcat writes the keyed topics.
 */
export class Applications {
  /** Is always compacted. */
  readonly table: KeyedTopic;
  /** Changes its cleanup policy, and is compacted at the end. */
  readonly changing: KeyedTopic;
  /** Loses its records to DeleteRecords. */
  readonly queue: KeyedTopic;
  /** Has one replica, which is therefore always the last one in sync. */
  readonly solo: KeyedTopic;
  /** The topics that come and go, by name. They are written once. */
  readonly passing = new Map<string, KeyedTopic>();
  /** The names of such topics that do not exist now. */
  readonly freeNames = ['passing-a', 'passing-b', 'passing-c'];
  /** The tracers of the deleted topics. */
  readonly deletedTopics: string[] = [];
  /** Set by {@link startMirror}. */
  source: MirroredSource | undefined;
  private readonly fleet: Fleet;
  private generation = 0;
  private traffic: Traffic | undefined;
  private transactions: NumberedTransactions | undefined;
  private isWriting = true;
  private writers: Promise<unknown> = Promise.resolve();

  constructor(fleet: Fleet) {
    this.fleet = fleet;
    this.table = this.newTopic('table');
    this.changing = this.newTopic('changing');
    this.queue = this.newTopic('queue');
    this.solo = this.newTopic('solo');
  }

  /** The tracers that no disk may have at the end. */
  get deleted(): Set<string> {
    return new Set([...this.deletedTopics, ...this.steady.flatMap(topic => topic.deletedKeys)]);
  }

  private get steady(): KeyedTopic[] {
    return [this.table, this.changing, this.queue, this.solo, ...(this.source?.topics ?? [])];
  }

  /** Returns the writer of a topic that is about to be created. */
  newTopic(name: string): KeyedTopic {
    return new KeyedTopic(name, this.generation++, () => this.fleet.bootstrap);
  }

  /** Creates the topics, and returns when every client has written. */
  async start(soloBroker: number): Promise<void> {
    const { cluster } = this.fleet;
    const create = (name: string, assignments: number[][], configs: Record<string, string> = {}) =>
      createTopic(cluster, { name, partitions: assignments.length, assignments, configs });
    await create(Traffic.topicOf('franz-go'), SPREAD);
    await create(this.table.name, SPREAD, COMPACT);
    await create(this.changing.name, SPREAD.slice(1));
    await create(this.queue.name, [[3, 4, 1]]);
    await create(this.solo.name, [[soloBroker]], { ...COMPACT, 'min.insync.replicas': '1' });
    this.traffic = await Traffic.start('franz-go', cluster.bootstrap, PARTITIONS, RECORDS_PER_SECOND, {
      lifeMs: MONTH_MS,
    });
    this.transactions = await NumberedTransactions.start(cluster, SPREAD, TRANSACTION_PAUSE_MS);
    await Promise.all(this.steady.map(topic => topic.write(20)));
    this.startWriters(this.steady);
  }

  /** Adds two topics of another cluster. A mirror needs the current version on all nodes. */
  async startMirror(): Promise<void> {
    this.source = await MirroredSource.start(this.fleet);
    await this.source.createMirror();
    this.startWriters(this.source.topics);
  }

  /** Ends the clients of franz-go, once they have read and committed everything. Describes what they saw wrong. */
  async finishStreams(): Promise<string[]> {
    const [traffic, transactions] = [this.traffic!, this.transactions!];
    await Promise.all([traffic.drain(), transactions.drain()]);
    const ends = (await this.plainLogs()).map(({ values }) => values.length);
    await traffic.readUpTo(ends, PATIENCE_MS);
    await traffic.commitUpTo(ends, PATIENCE_MS);
    await traffic.end();
    return [...traffic.history.problems, ...(await transactions.verify())];
  }

  async stopKeyedWrites(): Promise<void> {
    this.isWriting = false;
    await this.writers;
  }

  /** After all writes have ended: reads everything from the present leaders, and compares it with the writes. */
  async problems(): Promise<string[]> {
    const [{ history, group, topic }, transactions] = [this.traffic!, this.transactions!];
    const committed = await this.fleet.cluster.eventually(`the offsets of ${group}`, PATIENCE_MS, () =>
      committedOffsets(this.fleet.cluster, group, topic, PARTITIONS),
    );
    const found = await Promise.all([
      this.plainLogs().then(logs => problemsIn(history, logs)),
      transactions.problemsOf(transactions.read(NUMBERED_TOPIC)),
      ...[...this.steady, ...this.passing.values()].map(each => each.problems()),
    ]);
    if (`${committed}` !== `${history.committed}`)
      found.push([`the committed offsets are ${committed}, but ${history.committed} were acknowledged`]);
    return found.flat();
  }

  /** Ends all clients, whatever they do. */
  async abandon(): Promise<void> {
    this.isWriting = false;
    this.transactions?.abandon();
    await this.traffic?.abandon().catch(() => {});
    await this.source?.close();
  }

  private startWriters(topics: readonly KeyedTopic[]): void {
    this.writers = Promise.all([this.writers, ...topics.map(topic => this.keepWriting(topic))]);
    // `stopKeyedWrites` reports a failure.
    this.writers.catch(() => {});
  }

  private async keepWriting(topic: KeyedTopic): Promise<void> {
    while (this.isWriting) {
      await topic.write(2);
      await sleep(WRITE_INTERVAL_MS);
    }
  }

  private async plainLogs() {
    const logs = Array.from({ length: PARTITIONS }, () => ({ values: [] as string[], batchOf: () => '' }));
    for (const { partition, offset, value } of await readTopic(this.fleet.bootstrap, this.traffic!.topic))
      logs[partition]!.values[offset] = value!;
    return logs;
  }
}
