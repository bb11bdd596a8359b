import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { DELETE_TOPICS } from '../../src/common/protocol/messages/20-delete-topics.ts';
import type { BrokerLaunch, BrokerProcess } from '../support/processes/broker-process.ts';
import { temporaryFolder } from '../support/processes/broker-target.ts';
import { ClusterProcess, type NodeOptions, singleNode } from '../support/processes/cluster-process.ts';
import { CloudVolume, type FileSystem, type VolumeLimits } from '../support/volume/cloud-volume.ts';
import { writeBack } from '../support/volume/write-back.ts';
import { createServingTopics, waitForLeaders } from '../support/wire/serving-topics.ts';
import { check, openPingedClient } from '../support/wire/pinged-client.ts';
import { type TlsAccess, tlsListener } from '../support/security/tls-listener.ts';

const PATIENCE_MS = 120_000;
const HOSTS = 3;

/** The brokers that a case needs. Cases that follow each other and name the same object share the brokers. */
export interface Setup {
  /** Several nodes are spread over three racks, which stand for hosts. The first node of each is also a controller. */
  readonly nodes: 1 | 3 | 6 | 12;
  /** Each broker has a listener with TLS beside its usual ones. Several nodes also replicate through it. */
  readonly hasTls?: boolean;
  /** Each node has its data on a cloud volume of its own, with this file system. */
  readonly fileSystem?: FileSystem;
  /** The nodes back up to the folder {@link STORE} beside their data. Only for Odradek. */
  readonly hasBackup?: boolean;
  /** For one node that must not be taken for the usual cluster. */
  readonly clusterId?: string;
  readonly properties?: Readonly<Record<string, string>>;
}

export const ONE_BROKER: Setup = { nodes: 1 };

const PROPERTIES = {
  // Kafka's defaults: a short session would end under full load.
  'broker.heartbeat.interval.ms': '2000',
  'broker.session.timeout.ms': '9000',
  // The files of a deleted topic go at once. Apache Kafka also looks for such topics at this interval.
  'log.segment.delete.delay.ms': '100',
  'log.initial.task.delay.ms': '100',
};

export const STORE = 'store';
export const BACKUP_INTERVAL_MS = 5_000;

function backupIn(folder: string): Record<string, string> {
  const [store, key] = [join(folder, STORE), join(folder, 'backup.key')];
  mkdirSync(store);
  writeFileSync(key, randomBytes(32).toString('base64'));
  return {
    'remote.log.storage.system.enable': 'true',
    'remote.log.storage.url': store,
    'backup.key.file': key,
    'backup.interval.ms': `${BACKUP_INTERVAL_MS}`,
  };
}

export interface TopicShape {
  readonly partitions: number;
  readonly configs?: Readonly<Record<string, string>>;
}

/** A server for loads of prebuilt requests: warm brokers, or the floor. {@link WarmBrokers} describes the members. */
export interface LoadTarget {
  readonly name: string;
  readonly port: number;
  readonly tls: TlsAccess | undefined;
  readonly folder: { readonly path: string };
  withCpu<T>(work: () => Promise<T>): Promise<[result: T, cpuSeconds: number]>;
  residentMb(): number;
  createTopic(shape: TopicShape): Promise<string>;
  withTopic<T>(shape: TopicShape, work: (topic: string) => Promise<T>): Promise<T>;
  partitionsByLeader(topic: string, count: number): Promise<[port: number, partitions: readonly number[]][]>;
  /** Only of the floor. Throws unless its files have exactly this many bytes. */
  checkStored?(batchBytes: number): void;
}

/** Runs the measured part of a round, and watches the brokers meanwhile. */
export type Observer = <T>(work: () => Promise<T>) => Promise<T>;

function nodesOnHosts(launch: BrokerLaunch, count: number): NodeOptions[] {
  return Array.from({ length: count }, (_, index) => ({
    id: index + 1,
    roles: index < HOSTS ? ['broker', 'controller'] : ['broker'],
    launch,
    properties: { 'broker.rack': `host-${index % HOSTS}` },
  }));
}

/** Nodes of one kind that serve many rounds, so that their compilers finish their work only once. */
export class WarmBrokers implements LoadTarget {
  readonly name: string;
  readonly cluster: ClusterProcess;
  readonly nodes: readonly BrokerProcess[];
  /** In the order of the nodes; empty without a `fileSystem`. */
  readonly volumes: readonly CloudVolume[];
  readonly tls: TlsAccess | undefined;
  readonly folder: ReturnType<typeof temporaryFolder>;
  private rounds = { pids: '', seconds: 0 };
  private observer: Observer | undefined;
  private topicCount = 0;
  private readonly topics = new Set<string>();

  private constructor(
    launch: BrokerLaunch,
    cluster: ClusterProcess,
    volumes: readonly CloudVolume[],
    folder: WarmBrokers['folder'],
    tls?: TlsAccess,
  ) {
    this.name = launch.name;
    this.cluster = cluster;
    this.nodes = cluster.nodes.map(node => node.process);
    this.volumes = volumes;
    this.folder = folder;
    this.tls = tls;
  }

  static async start(launch: BrokerLaunch, setup: Setup): Promise<WarmBrokers> {
    const folder = temporaryFolder('bench');
    const tls = setup.hasTls ? await tlsListener(folder.path, setup.nodes) : undefined;
    const properties = { ...PROPERTIES, ...(setup.hasBackup && backupIn(folder.path)), ...setup.properties };
    const workDirectory = folder.path;
    const volumes: CloudVolume[] = [];
    while (setup.fileSystem && volumes.length < setup.nodes)
      volumes.push(
        await CloudVolume.create(join(workDirectory, `volume-${volumes.length}`), setup.fileSystem),
      );
    const placeOf = (index: number) =>
      volumes[index] && { dataDirectory: join(volumes[index].mountPoint, 'data') };
    const several = nodesOnHosts(launch, setup.nodes).map((node, index) => ({ ...node, ...placeOf(index) }));
    const cluster = await ClusterProcess.create(
      setup.nodes === 1
        ? singleNode(launch, {
            ...tls?.options,
            ...(setup.clusterId && { clusterId: setup.clusterId }),
            ...placeOf(0),
            workDirectory,
            properties: { ...tls?.options.properties, ...properties },
          })
        : { workDirectory, nodes: tls?.secured(several) ?? several, properties },
    );
    const brokers = new WarmBrokers(launch, cluster, volumes, folder, tls?.access);
    try {
      await cluster.start();
    } catch (error) {
      await brokers.dispose();
      throw error;
    }
    return brokers;
  }

  /** The plaintext port of the first node. */
  get port(): number {
    return this.nodes[0]!.port;
  }

  /** Runs `work`, and also returns the CPU seconds that all nodes used meanwhile. */
  async withCpu<T>(work: () => Promise<T>): Promise<[result: T, cpuSeconds: number]> {
    const cpuSeconds = () => this.nodes.reduce((sum, node) => sum + node.cpuSeconds(), 0);
    const before = cpuSeconds();
    const result = await (this.observer ? this.observer(work) : work());
    return [result, cpuSeconds() - before];
  }

  /** Runs a round whose figures do not count. Each of its calls of {@link withCpu} goes through `observer`. */
  async observe(round: () => Promise<unknown>, observer: Observer): Promise<void> {
    this.observer = observer;
    await round();
    this.observer = undefined;
  }

  get isObserved(): boolean {
    return this.observer !== undefined;
  }

  get pids(): number[] {
    return this.nodes.map(node => node.pid);
  }

  /** The duration of all rounds since a node last started, those of earlier cases and of warm-ups included. */
  get secondsInRounds(): number {
    return this.rounds.pids === this.pids.join() ? this.rounds.seconds : 0;
  }

  countRound(seconds: number): void {
    this.rounds = { pids: this.pids.join(), seconds: this.secondsInRounds + seconds };
  }

  /** The mean over the nodes. */
  residentMb(): number {
    return this.nodes.reduce((sum, node) => sum + node.residentBytes(), 0) / this.nodes.length / 1e6;
  }

  /** Creates a topic with a replica on each host and returns its name. It lives until the end of the case. */
  async createTopic(shape: TopicShape): Promise<string> {
    return (await this.createTopics(1, shape))[0]!;
  }

  /** As {@link createTopic}, for several topics. */
  async createTopics(count: number, { partitions, configs }: TopicShape): Promise<string[]> {
    const names = Array.from({ length: count }, () => this.newTopicName());
    await createServingTopics(this.port, names, partitions, configs);
    return names;
  }

  /** A name for a topic that the caller creates. The topic lives until the end of the case. */
  newTopicName(): string {
    const name = `load-${this.topicCount++}`;
    this.topics.add(name);
    return name;
  }

  async limitVolumes(limits: VolumeLimits | undefined): Promise<void> {
    for (const volume of this.volumes) await volume.limit(limits);
  }

  /** Waits until the `count` partitions of a topic are served. Returns the port of each leader with its partitions. */
  async partitionsByLeader(
    topic: string,
    count: number,
  ): Promise<[port: number, partitions: readonly number[]][]> {
    const leaders = await waitForLeaders(this.port, [topic], count);
    return [...leaders].map(([port, led]) => [port, led.get(topic)!]);
  }

  /** Runs `work` with a new topic and deletes the topic, so that the next round does not pay for its write-back. */
  async withTopic<T>(shape: TopicShape, work: (topic: string) => Promise<T>): Promise<T> {
    const topic = await this.createTopic(shape);
    const result = await work(topic);
    await this.deleteTopics([topic]);
    return result;
  }

  /** Deletes topics, by default all. Waits until their files are gone and the file system has written everything else. */
  async deleteTopics(topicNames: readonly string[] = [...this.topics]): Promise<void> {
    if (topicNames.length === 0) return;
    const connection = await openPingedClient(this.port);
    const body = { topicNames: [...topicNames], timeoutMs: PATIENCE_MS };
    const { responses } = await connection.send(DELETE_TOPICS, 5, body);
    connection.close();
    for (const { errorCode } of responses) check('DeleteTopics', errorCode);
    const deadline = performance.now() + PATIENCE_MS;
    for (const topic of topicNames) {
      while (this.partitionFolders(topic).length > 0) {
        if (performance.now() > deadline)
          throw new Error(`${this.name} does not remove the files of ${topic}`);
        await sleep(20);
      }
      this.topics.delete(topic);
    }
    await writeBack(this.folder.path);
  }

  /** The folders of a topic's partitions on all nodes. */
  partitionFolders(topic: string): string[] {
    return this.nodes.flatMap(({ dataDirectory }) =>
      readdirSync(dataDirectory)
        .filter(name => name.startsWith(`${topic}-`))
        .map(name => `${dataDirectory}/${name}`),
    );
  }

  async dispose(): Promise<void> {
    await Promise.all(this.nodes.map(node => node.kill()));
    for (const volume of this.volumes) await volume.remove();
    this.folder.remove();
  }
}
