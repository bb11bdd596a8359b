import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { OFFSET_COMMIT } from '../../../src/common/protocol/messages/08-offset-commit.ts';
import { waitForLeaders } from '../../support/wire/serving-topics.ts';
import { contentsOf, difference } from '../../support/logs/replicas.ts';
import { Traffic } from '../../support/traffic/traffic.ts';
import { problemsIn } from '../../support/traffic/traffic-problems.ts';
import { setConfig } from '../../support/wire/set-config.ts';
import type { ClusterNode, ClusterProcess } from '../../support/processes/cluster-process.ts';
import {
  committedOffsets,
  createTopic,
  electPreferredLeaders,
  reassign,
  waitForReassignment,
} from '../../support/processes/cluster-process-admin.ts';
import { writeBack } from '../../support/volume/write-back.ts';
import { moveLeaders } from '../../support/traffic/disturbances.ts';
import { type Absence, fencingsIn } from './fencings.ts';
import { OLD_AGE_MS, OldRecords } from './old-records.ts';

export const CLIENTS = ['java', 'librdkafka'] as const;
export const PARTITIONS = [0, 1, 2];
export const LIFE_MS = 3_600_000;

const RECORDS_PER_SECOND = 50;
const COPY_MS = 1_200_000;
const SOON = { interval: 200, timeout: 120_000 };
/** A broker checks retention every five minutes. */
const NEXT_RETENTION_CHECK = { interval: 1_000, timeout: 420_000 };

/** A cluster with a large topic for each client. The client appends to the old records, and reads from there on. */
export class TakeOver {
  readonly cluster: ClusterProcess;
  readonly topics = CLIENTS.map(Traffic.topicOf);
  private readonly old: OldRecords;
  private readonly traffics: Traffic[] = [];
  private readonly absences: Absence[] = [];
  private readonly startedAt = performance.now();

  constructor(cluster: ClusterProcess, partitionBytes: number) {
    this.cluster = cluster;
    this.old = new OldRecords(cluster, partitionBytes);
  }

  /** Runs a part of the check, and prints its progress and its figures. */
  async phase(name: string, work: () => Promise<unknown>): Promise<void> {
    const from = performance.now();
    const stored = (): string => `${(this.storedBytes() / 1e9).toFixed(2)} GB stored`;
    this.say(name);
    const timer = setInterval(() => this.say(`  still at work, ${stored()}`), 30_000);
    const traffics = [...this.traffics];
    await work().finally(() => clearInterval(timer));
    await this.awaitProgress();
    const resident = this.cluster.residentBytes().map(bytes => Math.round(bytes / 1e6));
    const silences = traffics.map(
      ({ history }) =>
        `${history.client} waited up to ${Math.round(history.longestSilence(from, performance.now()))} ms`,
    );
    this.say([`  done: ${stored()}`, `${resident.join(', ')} MB resident`, ...silences].join('; '));
  }

  /** The blocks on the disk of all segments of the topics. */
  storedBytes(): number {
    const paths = this.replicas().flatMap(({ folder, logs }) => logs.map(name => join(folder, name)));
    return paths.reduce(
      (sum, path) => sum + 512 * (statSync(path, { throwIfNoEntry: false })?.blocks ?? 0),
      0,
    );
  }

  /** One broker gets all records, and the others copy them afterwards. That takes far fewer requests than following. */
  async writeOldRecords(): Promise<void> {
    const { cluster, topics } = this;
    const first = cluster.brokers[0]!;
    const assignments = PARTITIONS.map(() => [first.id]);
    for (const name of topics)
      await createTopic(cluster, { name, partitions: PARTITIONS.length, assignments });
    await waitForLeaders(first.process.port, topics, PARTITIONS.length);
    const cpuBefore = cluster.cpuSeconds();
    const cpu = (): string => `broker CPU ${(cluster.cpuSeconds() - cpuBefore).toFixed(1)} s so far`;
    await Promise.all(topics.map(topic => this.old.write(first, topic, PARTITIONS)));
    this.say(`  node ${first.id} has all records; ${cpu()}`);
    const ids = cluster.brokers.map(({ id }) => id);
    const replicas = new Map(PARTITIONS.map(at => [at, [...ids.slice(at), ...ids.slice(0, at)]]));
    for (const topic of topics) await reassign(cluster, topic, replicas);
    for (const topic of topics) await waitForReassignment(cluster, topic, replicas, COPY_MS);
    this.say(`  all nodes have all records; ${cpu()}`);
    await writeBack(first.process.dataDirectory);
    await cluster.waitUntilHealthy(topics);
    for (const topic of topics) {
      await setConfig(cluster, 'TOPIC', topic, 'min.insync.replicas', '2');
      await electPreferredLeaders(cluster, topic);
    }
  }

  async startTraffic(): Promise<void> {
    const options = { firstOffset: this.old.endOffset, lifeMs: LIFE_MS };
    for (const client of CLIENTS) {
      await this.commitOldRecords(Traffic.groupOf(client), Traffic.topicOf(client));
      this.traffics.push(
        await Traffic.start(client, this.cluster.bootstrap, PARTITIONS.length, RECORDS_PER_SECOND, options),
      );
    }
  }

  /** Ends a node, lets the clients go on without it, and brings it back in sync. */
  async restart({ id, process }: ClusterNode, end: 'stop' | 'kill'): Promise<void> {
    const fromMs = Date.now();
    await process[end]();
    const endMs = Date.now() - fromMs;
    // Acknowledgements of the ended node may still be on their way.
    await sleep(500);
    await this.awaitProgress();
    const startMs = await process.start();
    this.absences.push({ id, fromMs, toMs: Date.now() });
    await this.cluster.waitUntilHealthy([...this.topics, '__consumer_offsets']);
    for (const topic of this.topics) await electPreferredLeaders(this.cluster, topic);
    this.say(`  node ${id}: ${end} ${endMs} ms, start ${Math.round(startMs)} ms`);
  }

  async restartAll(): Promise<void> {
    for (const node of this.cluster.nodes) await this.restart(node, 'stop');
  }

  /** Reads all old records from every replica: each one becomes the leader in turn. */
  async readAllReplicas(): Promise<void> {
    for (const turn of this.cluster.brokers.keys()) {
      await moveLeaders(this);
      const cpuBefore = this.cluster.cpuSeconds();
      for (const topic of this.topics) expect(await this.read(topic)).toEqual(PARTITIONS.map(() => 0));
      const cpu = (this.cluster.cpuSeconds() - cpuBefore).toFixed(1);
      this.say(
        `  replica ${turn + 1} of each partition has its ${this.old.endOffset} old records; broker CPU ${cpu} s`,
      );
    }
  }

  /** Every segment that has only old records must leave the disk, and every other one must stay. */
  async cutRetention(): Promise<void> {
    const kept = this.replicas().map(({ node, topic, partition }) => ({
      topic,
      partition,
      start: this.old.lastBaseOffset(node, topic, partition),
    }));
    expect(
      kept.filter(({ start }) => start === 0),
      'replicas without a closed segment',
    ).toEqual([]);
    for (const topic of this.topics) {
      await setConfig(this.cluster, 'TOPIC', topic, 'file.delete.delay.ms', '1000');
      await setConfig(this.cluster, 'TOPIC', topic, 'retention.ms', `${OLD_AGE_MS / 3}`);
    }
    await expect
      .poll(() => this.replicas().map(({ logs }) => Number.parseInt(logs[0]!, 10)), NEXT_RETENTION_CHECK)
      .toEqual(kept.map(({ start }) => start));
    // The replicas of a partition may have rolled at different offsets.
    for (const topic of this.topics)
      for (const [partition, start] of (await this.read(topic)).entries())
        expect(kept).toContainEqual({ topic, partition, start });
  }

  /** Ends the clients, and compares their histories with the files of all replicas. */
  async verifyNewRecords(): Promise<void> {
    const { cluster, old } = this;
    await Promise.all(this.traffics.map(traffic => traffic.drain()));
    await cluster.waitUntilHealthy(this.topics);
    for (const traffic of this.traffics) {
      const { topic, group, history } = traffic;
      const logs = [];
      for (const partition of PARTITIONS) {
        const [first, ...others] = await Promise.all(
          cluster.brokers.map(node => old.newPart(node, topic, partition)),
        );
        expect(others.flatMap(other => difference(first!, other) ?? [])).toEqual([]);
        logs.push(contentsOf(first, old.endOffset));
      }
      const counts = logs.map(({ values }) => values.length);
      await traffic.readUpTo(counts, SOON.timeout);
      await traffic.commitUpTo(counts, SOON.timeout);
      await traffic.end();
      expect([...history.problems, ...problemsIn(history, logs)]).toEqual([]);
      await expect
        .poll(() => committedOffsets(cluster, group, topic, PARTITIONS.length), SOON)
        .toEqual(counts.map(count => old.endOffset + count));
      this.say(
        `${history.client}: ${history.sent} new records are acknowledged, stored once, read and committed`,
      );
    }
  }

  /** Each node's metadata log must show one fencing for each restart, within that restart, and no other. */
  verifyFencings(): void {
    const due = this.absences.flatMap(({ id }) => [`${id} fenced`, `${id} unfenced`]);
    for (const node of this.cluster.nodes) expect(fencingsIn(node, this.absences)).toEqual(due);
    this.say(
      `the metadata log has ${this.absences.length} fencings, each of a broker that was stopped or killed`,
    );
  }

  /** Prints how often Odradek has logged each warning and error, and ends all processes. */
  async dispose(): Promise<void> {
    const output = this.cluster.nodes
      .map(({ process }) => readFileSync(process.logFile, { flag: 'a+' }))
      .join('');
    const lines = [...output.matchAll(/^\{"level":"(warn|error)".*"msg":"(.*)"/gm)].map(
      ([, level, text]) => `${level}: ${text}`,
    );
    for (const line of new Set(lines)) this.say(`${lines.filter(each => each === line).length} × ${line}`);
    await Promise.allSettled([this.cluster.dispose(), ...this.traffics.map(traffic => traffic.abandon())]);
  }

  private say(text: string): void {
    process.stdout.write(
      `${((performance.now() - this.startedAt) / 1000).toFixed(0).padStart(4)} s  ${text}\n`,
    );
  }

  private read(topic: string): Promise<number[]> {
    return Promise.all(PARTITIONS.map(partition => this.old.read(topic, partition)));
  }

  /** `logs` has the names of the `.log` files in order, also of those that wait for their removal. */
  private replicas() {
    return this.cluster.brokers.flatMap(node =>
      this.topics.flatMap(topic =>
        PARTITIONS.map(partition => {
          const folder = join(node.process.dataDirectory, `${topic}-${partition}`);
          const logs = (existsSync(folder) ? readdirSync(folder) : [])
            .filter(name => name.includes('.log'))
            .sort();
          return { node, topic, partition, folder, logs };
        }),
      ),
    );
  }

  /** Waits until each client has had an acknowledgement and has read a record in each partition. */
  private async awaitProgress(): Promise<void> {
    const since = performance.now();
    for (const traffic of this.traffics) {
      const { history, topic } = traffic;
      const next = history.values.map(({ length }) => length + 1);
      await expect
        .poll(() => history.silentSince(since), { ...SOON, message: `silent partitions of ${topic}` })
        .toEqual([]);
      await traffic.readUpTo(next, SOON.timeout);
    }
  }

  private async commitOldRecords(groupId: string, name: string): Promise<void> {
    // The first question for a coordinator creates the topic of the offsets.
    await expect
      .poll(() => committedOffsets(this.cluster, groupId, name, PARTITIONS.length), SOON)
      .toBeDefined();
    const partitions = PARTITIONS.map(partitionIndex => ({
      partitionIndex,
      committedOffset: this.old.endOffset,
    }));
    await this.cluster.eventually(`the first commit of ${groupId}`, SOON.timeout, async client => {
      const { topics } = await client.send(OFFSET_COMMIT, 7, {
        groupId,
        topics: [{ name, partitions }],
      });
      return topics[0]!.partitions.every(({ errorCode }) => errorCode === 0) || undefined;
    });
  }
}
