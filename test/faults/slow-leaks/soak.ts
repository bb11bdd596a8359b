import { readdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { LIST_OFFSETS } from '../../../src/common/protocol/messages/02-list-offsets.ts';
import { API_VERSIONS } from '../../../src/common/protocol/messages/18-api-versions.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { type ClusterNode, ClusterProcess, combinedNodes } from '../../support/processes/cluster-process.ts';
import {
  createTopic,
  electPreferredLeaders,
  leadersOf,
} from '../../support/processes/cluster-process-admin.ts';
import { deleteRecords } from '../../support/wire/delete-records.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { readTopic } from '../../support/clients/kcat-records.ts';
import { LiveMemory } from '../../support/memory/live-memory.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { KNOWS_MALLOC } from '../../support/memory/used-memory.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import { Churn } from './churn.ts';
import { ChurnConnections } from './churn-connections.ts';
import { numberIn, PartitionHistory, type SoakRecord, type TopicPolicy } from './partition-history.ts';
import { replicaProblems } from './replica-problems.ts';
import { afterWarmUp, type ResourceSample, type Trend, trendsOf } from './resource-slope.ts';
import { SoakSecurity } from './soak-security.ts';
import { SoakTraffic, type TrafficShape } from './soak-traffic.ts';
import { SHORT_MEMORY, VISITED } from './visits.ts';

/**
 * Three brokers with regular, compacted, and compacted and deleted-from topics of small segments, for a long time:
 * retention and the cleaner run, records are deleted, and every minute one of two brokers is killed (kill -9) and
 * started again. Meanwhile clients with certificates come and go, and so do their producers, groups and topics
 * (visits.ts). The third broker lives through it all, so that a slope of its memory, its open files or the delay of its
 * event loop can be seen. At the end, what clients were told is held against what is there, on every replica.
 */
const USAGE = `npm run soak -- [--minutes N] [--build FOLDER]
  --minutes  default 20, at least 2. A slow machine takes longer, until the clients have made enough connections.
  --build    another built checkout, whose brokers run in place of this one's
`;

const PARTITIONS = 2;
/** The node that is never killed. */
const SURVIVOR = 3;
const KILL_EVERY_MS = 60_000;
const DOWN_MS = 3_000;
const DELETE_EVERY_MS = 20_000;
const OFFSETS_EVERY_MS = 3_000;
const PING_EVERY_MS = 250;
const PINGS_PER_SAMPLE = 4;
/** A look at the memory collects all garbage, so a long soak takes no more looks than this. */
const LOOKS_AT_MEMORY_MAX = 240;
const LOOK_EVERY_SECONDS_MIN = 4;
/** The connections after the warm-up. With so many, a leak of 2 KB for each is above the limit of native memory. */
const CONNECTIONS_MIN = 1_500;
const LONGER_BY_MS_MAX = 480_000;
const PROGRESS_EVERY_MS = 60_000;
const PING_PATIENCE_MS = 30_000;
const HEALTHY_WITHIN_MS = 120_000;
const SILENCE_MAX_MS = 45_000;
const EARLIEST = -2;
const LATEST = -1;

interface SoakTopic {
  readonly name: string;
  readonly policy: TopicPolicy;
  readonly shape: TrafficShape;
  readonly configs: Readonly<Record<string, string>>;
}

const TOPICS: readonly SoakTopic[] = [
  {
    name: 'regular',
    policy: { isCompacted: false, isDeletedFrom: true },
    shape: { valueBytesMax: 900, keysMoveOn: false },
    configs: { 'cleanup.policy': 'delete', 'retention.ms': '45000' },
  },
  {
    name: 'compacted',
    policy: { isCompacted: true, isDeletedFrom: false },
    shape: { valueBytesMax: 900, keysMoveOn: false },
    configs: { 'cleanup.policy': 'compact', 'delete.retention.ms': '5000' },
  },
  {
    name: 'both',
    policy: { isCompacted: true, isDeletedFrom: true },
    // Its compacted segments must fill, so that they are not merged with young ones, and get old.
    shape: { valueBytesMax: 8_000, keysMoveOn: true },
    configs: { 'cleanup.policy': 'compact,delete', 'retention.ms': '30000', 'delete.retention.ms': '5000' },
  },
];

const TOPIC_CONFIGS = {
  'segment.bytes': '1048576',
  'segment.ms': '10000',
  'min.cleanable.dirty.ratio': '0.1',
  'file.delete.delay.ms': '1000',
  'min.insync.replicas': '2',
};

const PROPERTIES = {
  ...SHORT_MEMORY,
  // A busy machine must not look like a failure. A killed node is noticed at once, because it refuses connections.
  'broker.heartbeat.interval.ms': '1000',
  'broker.session.timeout.ms': '30000',
  'controller.quorum.fetch.timeout.ms': '15000',
  'controller.quorum.request.timeout.ms': '15000',
  'controller.quorum.election.timeout.ms': '4000',
  'healing.handover.timeout.ms': '30000',
  'log.cleaner.backoff.ms': '500',
  'log.cleaner.dedupe.buffer.size': '4194304',
  'log.retention.check.interval.ms': '2000',
  'log.initial.task.delay.ms': '1000',
};

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}

/** The means by which the survivor is watched. */
interface Watch {
  readonly liveMemory: LiveMemory;
  readonly lookEverySeconds: number;
  readonly connections: ChurnConnections;
}

/** The part of the soak that runs: everything that is done again and again until it ends. */
class Soak {
  readonly problems: string[] = [];
  readonly lives: { readonly node: number; readonly samples: ResourceSample[] }[] = [];
  kills = 0;
  deletions = 0;
  private readonly cluster: ClusterProcess;
  private readonly traffics: readonly SoakTraffic[];
  private readonly watch: Watch;
  private ending = false;
  private work: Promise<void>[] = [];

  constructor(cluster: ClusterProcess, traffics: readonly SoakTraffic[], watch: Watch) {
    this.cluster = cluster;
    this.traffics = traffics;
    this.watch = watch;
  }

  get samplesOfSurvivor(): readonly ResourceSample[] {
    return this.lives.find(({ node }) => node === SURVIVOR)?.samples ?? [];
  }

  /** Whether the survivor has done enough work since its warm-up for a leak to show. */
  get hasSeenEnough(): boolean {
    const looked = afterWarmUp(this.samplesOfSurvivor);
    return looked.length > 0 && looked.at(-1)!.connections - looked[0]!.connections >= CONNECTIONS_MIN;
  }

  start(): void {
    for (const node of this.cluster.brokers) this.startSampling(node);
    this.work = [this.repeat(KILL_EVERY_MS, turn => this.killOne(turn))];
    this.work.push(this.repeat(OFFSETS_EVERY_MS, () => this.lookAtOffsets()));
    this.work.push(this.repeat(DELETE_EVERY_MS, turn => this.deleteRecords(turn)));
    this.work.push(this.repeat(OFFSETS_EVERY_MS, async () => this.listen()));
    this.work.push(this.repeat(PROGRESS_EVERY_MS, async () => this.sayProgress()));
  }

  async stop(): Promise<void> {
    this.ending = true;
    await Promise.all(this.work);
  }

  private async repeat(everyMs: number, act: (turn: number) => Promise<void>): Promise<void> {
    for (let turn = 0; ; turn++) {
      const until = performance.now() + everyMs;
      while (performance.now() < until) {
        if (this.ending) return;
        await sleep(100);
      }
      try {
        await act(turn);
      } catch (error) {
        this.note(error instanceof Error ? error.message : String(error));
      }
    }
  }

  /** A problem is also printed at once, so that nobody waits an hour for it. */
  private note(problem: string): void {
    this.problems.push(problem);
    say(`problem: ${problem.split('\n')[0]}`);
  }

  private sayProgress(): void {
    const last = this.samplesOfSurvivor.findLast(({ liveBytes }) => liveBytes !== undefined);
    if (last === undefined) return;
    const [live, native, resident] = [last.liveBytes!, last.nativeBytes!, last.residentBytes].map(bytes =>
      (bytes / 1e6).toFixed(1),
    );
    const used = `${live} MB live, ${native} MB native, ${resident} MB resident, ${last.openFiles} files`;
    say(`node ${SURVIVOR} after ${last.seconds.toFixed(0)} s and ${last.connections} connections: ${used}`);
  }

  private async killOne(turn: number): Promise<void> {
    const node = this.cluster.node(1 + (turn % 2));
    await node.process.kill();
    this.kills++;
    await sleep(DOWN_MS);
    const startMs = await node.process.start();
    this.startSampling(node);
    const names = TOPICS.map(({ name }) => name);
    await this.cluster.waitUntilHealthy(names, HEALTHY_WITHIN_MS);
    // It is to lead again, so that the next kill meets a leader.
    for (const name of names) await electPreferredLeaders(this.cluster, name);
    say(`node ${node.id} was killed, and served again ${Math.round(startMs)} ms after its start`);
  }

  /** Until the process ends, or a request fails for another reason. */
  private startSampling(node: ClusterNode): void {
    const life = { node: node.id, samples: [] as ResourceSample[] };
    this.lives.push(life);
    const { pid } = node.process;
    const startedAt = performance.now();
    const run = async () => {
      const client = await WireClient.open(node.process.port, { patienceMs: PING_PATIENCE_MS });
      const { liveMemory, lookEverySeconds, connections } = this.watch;
      let nextLookSeconds = 0;
      try {
        while (!this.ending && node.process.running && node.process.pid === pid) {
          let delayMs = 0;
          for (let ping = 0; ping < PINGS_PER_SAMPLE; ping++) {
            const sentAt = performance.now();
            await client.send(API_VERSIONS, 0, {});
            delayMs = Math.max(delayMs, performance.now() - sentAt);
            await sleep(PING_EVERY_MS);
          }
          const seconds = (performance.now() - startedAt) / 1000;
          const openFiles = readdirSync(`/proc/${pid}/fd`).length;
          const residentBytes = node.process.residentBytes();
          let sample: ResourceSample = {
            seconds,
            connections: connections.count,
            residentBytes,
            openFiles,
            delayMs,
          };
          if (node.id === SURVIVOR && seconds >= nextLookSeconds) {
            nextLookSeconds = seconds + lookEverySeconds;
            const { heapBytes, externalBytes, mallocBytes } = await liveMemory.of(pid);
            sample = {
              ...sample,
              liveBytes: heapBytes + externalBytes,
              nativeBytes: mallocBytes - externalBytes,
            };
          }
          life.samples.push(sample);
        }
      } finally {
        client.close();
      }
    };
    run().catch(error => {
      const lives = node.process.running && node.process.pid === pid && !this.ending;
      // Of a broker that is just being killed, the end of the connection is seen first.
      if (lives && node.id === SURVIVOR) this.note(`node ${SURVIVOR} does not answer: ${error}`);
    });
  }

  private async lookAtOffsets(): Promise<void> {
    for (const { topic, histories } of this.traffics) {
      const leaders = await leadersOf(this.cluster, topic);
      for (const [partition, history] of histories.entries()) {
        const leader = this.cluster.brokers.find(({ id }) => id === leaders[partition]);
        if (leader === undefined || !leader.process.responsive) continue;
        // Nobody answers for a broker that is just being killed.
        const offsets = await offsetsAt(leader, topic, partition).catch(() => undefined);
        if (offsets !== undefined) history.takeOffsets(offsets.startOffset, offsets.highWatermark);
      }
    }
  }

  private async deleteRecords(turn: number): Promise<void> {
    const [traffic] = this.traffics;
    const partition = turn % PARTITIONS;
    const history = traffic?.histories[partition];
    if (traffic === undefined || history === undefined) return;
    const { startOffset, highWatermark } = history.present;
    const offset = Math.floor((Math.max(0, startOffset) + highWatermark) / 2);
    if (highWatermark <= 0) return;
    const leaders = await leadersOf(this.cluster, traffic.topic);
    const leader = this.cluster.brokers.find(({ id }) => id === leaders[partition]);
    if (leader === undefined || !leader.process.responsive) return;
    try {
      await deleteRecords(leader.process.port, traffic.topic, partition, offset);
      history.takeDeleted(offset);
      this.deletions++;
    } catch (error) {
      // Retention may have been faster, or a broker that is needed is down: then nothing is known.
      say(`up to ${offset}: ${error instanceof Error ? error.message : error}`);
    }
  }

  private listen(): void {
    for (const { histories, lastAcks } of this.traffics) {
      for (const [partition, history] of histories.entries()) {
        const silentMs = performance.now() - (lastAcks[partition] ?? 0);
        if (silentMs > SILENCE_MAX_MS)
          this.note(`${history.name}: no acknowledgement for ${Math.round(silentMs)} ms`);
      }
    }
  }
}

/** Where the log of a partition starts, and its high watermark; `undefined` if the node says that it does not lead. */
async function offsetsAt(node: ClusterNode, topic: string, partition: number) {
  const client = await WireClient.open(node.process.port, { patienceMs: 3_000 });
  try {
    const found: number[] = [];
    for (const timestamp of [EARLIEST, LATEST]) {
      const answer = await client.send(LIST_OFFSETS, 5, {
        replicaId: -1,
        topics: [{ name: topic, partitions: [{ partitionIndex: partition, timestamp }] }],
      });
      const result = answer.topics[0]?.partitions[0];
      if (result === undefined || result.errorCode !== 0) return undefined;
      found.push(Number(result.offset));
    }
    const [startOffset = 0, highWatermark = 0] = found;
    return { startOffset, highWatermark };
  } finally {
    client.close();
  }
}

/** What clients find at the end, held against what they were told. */
async function contentProblems(cluster: ClusterProcess, traffics: readonly SoakTraffic[]): Promise<string[]> {
  const problems: string[] = [];
  for (const { topic, histories } of traffics) {
    const leaders = await leadersOf(cluster, topic);
    const starts = await Promise.all(
      histories.map((_, partition) => offsetsAt(cluster.node(leaders[partition] ?? 3), topic, partition)),
    );
    const records = await readTopic(cluster.bootstrap, topic);
    // Retention goes on: what was deleted while it was read is not there any more, and need not be.
    for (const [partition, history] of histories.entries()) {
      const after = await offsetsAt(cluster.node(leaders[partition] ?? 3), topic, partition);
      const first = after?.startOffset ?? starts[partition]?.startOffset ?? 0;
      const end = new Map<number, SoakRecord>();
      for (const { offset, key, value, partition: of } of records)
        if (of === partition && offset >= first) end.set(offset, { key, number: numberIn(value) });
      problems.push(...history.verdict(first, end));
      say(
        `${history.name}: ${history.ledger.written.length} acknowledged, starts at ${first}, ${end.size} left`,
      );
    }
  }
  return problems;
}

function resourceProblems(soak: Soak): string[] {
  for (const { node, samples } of soak.lives) {
    const worst = Math.max(...samples.map(({ delayMs }) => delayMs));
    const last = samples.at(-1);
    if (last === undefined) continue;
    const used = `${(last.residentBytes / 1e6).toFixed(0)} MB, ${last.openFiles} files at its end`;
    say(`node ${node}, ${last.seconds.toFixed(0)} s: ${used}, longest delay ${worst.toFixed(0)} ms`);
  }
  const problems = soak.hasSeenEnough
    ? []
    : [
        `node ${SURVIVOR} had fewer than ${CONNECTIONS_MIN} connections after its warm-up, too few to show a leak`,
      ];
  for (const trend of trendsOf(soak.samplesOfSurvivor)) {
    const verdict = trend.isSteady === undefined ? 'not judged' : trend.isSteady ? 'steady' : 'NOT STEADY';
    say(`slope of ${trend.resource}: ${figuresOf(trend)}: ${verdict}`);
    if (trend.isSteady === false)
      problems.push(`${trend.resource} of node ${SURVIVOR} grows: ${figuresOf(trend)}`);
  }
  return problems;
}

function figuresOf({ resource, usual, growth, perHour, perConnection }: Trend): string {
  const isBytes = resource.endsWith('Bytes');
  const text = (value: number): string => (isBytes ? `${(value / 1e6).toFixed(1)} MB` : value.toFixed(1));
  const each = isBytes ? `, ${perConnection.toFixed(0)} bytes a connection` : '';
  return `usually ${text(usual)}, ${text(growth)} more at the end, ${text(perHour)} an hour${each}`;
}

/** Makes the three nodes, of which only the survivor has the probe and a listener for metrics. */
async function createCluster(folder: string, build: string, liveMemory: LiveMemory) {
  const security = new SoakSecurity();
  const [tls, metrics] = [await freePort(), await freePort()];
  const survivor = {
    launch: liveMemory.watched(odradek(build)),
    tlsPort: tls,
    properties: { 'metrics.listener': `127.0.0.1:${metrics}` },
  };
  const nodes = combinedNodes(odradek(build)).map(async node =>
    node.id === SURVIVOR ? { ...node, ...survivor } : { ...node, tlsPort: await freePort() },
  );
  const cluster = await ClusterProcess.create({
    workDirectory: folder,
    nodes: await Promise.all(nodes),
    properties: { ...PROPERTIES, ...security.properties(folder) },
  });
  const controller = cluster.node(SURVIVOR).process.controllerPort;
  return { cluster, connections: new ChurnConnections(security, { tls, controller, metrics }) };
}

/** Lets the soak and the churn run, and returns the problems of both. */
async function run(soak: Soak, connections: ChurnConnections, minutes: number): Promise<string[]> {
  const churn = new Churn(connections);
  soak.start();
  await sleep(minutes * 60_000);
  if (!soak.hasSeenEnough)
    say(`the soak goes on until it has seen ${CONNECTIONS_MIN} connections after the warm-up`);
  for (const end = performance.now() + LONGER_BY_MS_MAX; !soak.hasSeenEnough && performance.now() < end;)
    await sleep(1_000);
  await Promise.all([soak.stop(), churn.stop()]);
  for (const [name, { done, failed, lastError }] of churn.tallies)
    say(`${name}: ${done} visits${failed === 0 ? '' : `, and ${failed} that failed (${lastError})`}`);
  return [...soak.problems, ...churn.problems()];
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: { minutes: { type: 'string', default: '20' }, build: { type: 'string', default: projectRoot } },
  });
  const minutes = Number(values.minutes);
  if (!(minutes >= 2) || !KNOWS_MALLOC) {
    process.stderr.write(KNOWS_MALLOC ? USAGE : 'The soak needs Linux with glibc 2.33 or later.\n');
    return 2;
  }
  const folder = temporaryFolder('soak');
  const liveMemory = new LiveMemory(folder.path);
  const { cluster, connections } = await createCluster(folder.path, resolve(values.build), liveMemory);
  const traffics: SoakTraffic[] = [];
  try {
    await cluster.start();
    const visited = { ...TOPIC_CONFIGS, 'retention.ms': '30000' };
    await createTopic(cluster, {
      name: VISITED,
      partitions: 1,
      assignments: [[SURVIVOR, 1, 2]],
      configs: visited,
    });
    for (const { name, configs } of TOPICS)
      await createTopic(cluster, { name, partitions: PARTITIONS, configs: { ...TOPIC_CONFIGS, ...configs } });
    await cluster.waitUntilHealthy(TOPICS.map(({ name }) => name));
    for (const { name, policy, shape } of TOPICS) {
      const histories = Array.from(
        { length: PARTITIONS },
        (_, i) => new PartitionHistory(`${name}-${i}`, policy),
      );
      const traffic = new SoakTraffic(cluster.bootstrap, name, histories, shape);
      traffics.push(traffic);
      await traffic.start();
    }
    const lookEverySeconds = Math.max(LOOK_EVERY_SECONDS_MIN, (minutes * 60) / LOOKS_AT_MEMORY_MAX);
    const soak = new Soak(cluster, traffics, { liveMemory, lookEverySeconds, connections });
    const whileRunning = await run(soak, connections, minutes);
    await Promise.all(traffics.map(traffic => traffic.drain()));
    await cluster.waitUntilHealthy(TOPICS.map(({ name }) => name));
    const problems = [
      ...whileRunning,
      ...resourceProblems(soak),
      ...(await contentProblems(cluster, traffics)),
      ...(await replicaProblems(
        cluster.brokers,
        traffics.flatMap(({ histories }) => histories),
      )),
    ];
    say(
      `${minutes} minutes, ${soak.kills} kills, ${soak.deletions} DeleteRecords: ${problems.length} problems`,
    );
    for (const problem of problems) say(problem);
    if (problems.length > 0) say(cluster.logTails());
    return problems.length === 0 ? 0 : 1;
  } finally {
    for (const traffic of traffics) traffic.end();
    await cluster.dispose();
    folder.remove();
  }
}

process.exitCode = await main();
