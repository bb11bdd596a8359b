import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { listPartitions, type PartitionDescription } from '../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import type { BrokerLaunch, BrokerProcess } from '../../support/processes/broker-process.ts';
import { CertificateAuthority } from '../../support/security/certificate-authority.ts';
import { clusterIdOf } from '../../support/config/cluster-id.ts';
import {
  ClusterProcess,
  NO_INITIAL_CONTROLLERS,
  type NodeOptions,
} from '../../support/processes/cluster-process.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { BACKUP_KEY, filesIn, QUICK_PROPERTIES } from '../../support/tier/restore-site.ts';
import { clientAt } from '../../support/records/searching.ts';
import type { DiskListing } from '../../support/logs/leftovers.ts';

export const VOTERS = [1, 2, 3];
/** This broker is formatted with the others, and joins during the month. */
export const NEW_BROKER = 5;
/** The limit of a whole seed, and of the programs that run all through it. */
export const MONTH_MS = 900_000;
/** The limit of every wait. Nothing that is waited for takes more than a few seconds on an idle machine. */
export const PATIENCE_MS = 100_000;

/** Only times differ from production, and the internal topics have fewer partitions. */
const PROPERTIES = {
  ...QUICK_PROPERTIES,
  'log.roll.ms': '5000',
  'log.retention.check.interval.ms': '4000',
  'log.segment.delete.delay.ms': '1000',
  'log.cleaner.backoff.ms': '1000',
  'log.cleaner.delete.retention.ms': '4000',
  'log.cleaner.max.compaction.lag.ms': '5000',
  'replica.lag.time.max.ms': '6000',
  'healing.resync.wait.ms': '4000',
  'healing.handover.recovery.ms': '5000',
  'healing.scrub.interval.ms': '60000',
  'remote.log.manager.task.interval.ms': '10000',
  'backup.interval.ms': '6000',
  // These two are longer, so that an idle cluster costs less.
  'replica.fetch.wait.max.ms': '1500',
  'metadata.max.idle.interval.ms': '3000',
};
/** The release does not know these keys. */
const newProperties = (folder: string) => ({ 'healing.keep.ms': '8000', 'odradek.mirror.directory': folder });

export interface FleetOptions {
  readonly folder: string;
  readonly quorum: 'static' | 'dynamic';
  readonly release: BrokerLaunch;
  /** `undefined` leaves every node on the release. */
  readonly current: BrokerLaunch | undefined;
  /** The nodes that begin on the release. */
  readonly released: readonly number[];
}

interface Machine {
  readonly metricsPort: number;
  readonly tlsPort: number;
}

/**
 * The machines of a cluster with a backup: three voters that are brokers too, and up to two more brokers. Each begins
 * with two disks, the first of which has the metadata log. The brokers replicate over TLS.
 */
export class Fleet {
  readonly cluster: ClusterProcess;
  readonly options: FleetOptions;
  /** The brokers that may get replicas, whether they run or not. */
  readonly members = new Set([...VOTERS, 4]);
  readonly machines: ReadonlyMap<number, Machine>;
  private readonly authority: CertificateAuthority;
  private readonly runtime = new NodeRuntime();
  private readonly placements: Promise<void>[] = [];
  private isClosed = false;

  private constructor(
    options: FleetOptions,
    cluster: ClusterProcess,
    machines: ReadonlyMap<number, Machine>,
    authority: CertificateAuthority,
  ) {
    this.options = options;
    this.cluster = cluster;
    this.machines = machines;
    this.authority = authority;
  }

  /** Formats all nodes, and starts none. */
  static async create(options: FleetOptions): Promise<Fleet> {
    const { folder, quorum, release, current, released } = options;
    const authority = new CertificateAuthority();
    writeFileSync(join(folder, 'authority.pem'), authority.certificate);
    mkdirSync(join(folder, 'store'));
    const machines = new Map<number, Machine>();
    const nodes: NodeOptions[] = [];
    for (const id of [...VOTERS, 4, NEW_BROKER]) {
      const isOld = current === undefined || released.includes(id);
      const [metricsPort, tlsPort] = [await freePort(), await freePort()];
      machines.set(id, { metricsPort, tlsPort });
      installCertificate(authority, folder, id);
      nodes.push({
        id,
        roles: VOTERS.includes(id) ? ['broker', 'controller'] : ['broker'],
        launch: isOld ? release : current,
        tlsPort,
        properties: {
          ...(isOld ? {} : newProperties(folder)),
          'log.dirs': ['data', 'second'].map(name => join(folder, `node-${id}`, name)).join(),
          'metrics.listener': `127.0.0.1:${metricsPort}`,
          'ssl.keystore.location': join(folder, `node-${id}.pem`),
        },
      });
    }
    const properties = {
      ...PROPERTIES,
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT',
      'ssl.keystore.type': 'PEM',
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': join(folder, 'authority.pem'),
      'inter.broker.listener.name': 'SSL',
      'remote.log.storage.system.enable': 'true',
      'remote.log.storage.url': join(folder, 'store'),
      'backup.key': BACKUP_KEY,
    };
    const cluster = await ClusterProcess.create({ workDirectory: folder, nodes, quorum, properties });
    return new Fleet(options, cluster, machines, authority);
  }

  /** The directory with the backup. */
  get store(): string {
    return join(this.options.folder, 'store');
  }

  /** The members that run and are not paused. */
  get responsive(): number[] {
    return [...this.members].filter(id => this.processOf(id).responsive);
  }

  /** The addresses of the members that respond. */
  get bootstrap(): string {
    return this.responsive.map(id => this.processOf(id).bootstrap).join();
  }

  processOf(id: number): BrokerProcess {
    return this.cluster.node(id).process;
  }

  addressOf(id: number): { id: number; host: string; port: number } {
    const { host, port } = this.processOf(id);
    return { id, host, port };
  }

  /** Runs `work`, which places replicas on the members. */
  placing(work: (members: readonly number[]) => Promise<void>): Promise<void> {
    const placement = work([...this.members]);
    this.placements.push(placement);
    return placement;
  }

  /** Returns when no chore can place a replica on the broker any more. */
  async retire(id: number): Promise<void> {
    this.members.delete(id);
    await Promise.all(this.placements);
  }

  /** Starts a node, unless the month has failed meanwhile. */
  async start(id: number): Promise<void> {
    if (this.isClosed) throw new Error('the fleet is closed');
    await this.processOf(id).start();
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await this.cluster.dispose();
  }

  /** Selects the current version for the next start of a node. */
  upgrade(id: number): void {
    if (this.options.current === undefined) return;
    this.processOf(id).switchTo(this.options.current);
    for (const [key, value] of Object.entries(newProperties(this.options.folder)))
      this.configure(id, key, value);
  }

  /** Replaces a node's key and certificate. Returns the certificate. */
  renewCertificate(id: number): string {
    return installCertificate(this.authority, this.options.folder, id);
  }

  disksOf(id: number): string[] {
    return /^log\.dirs=(.*)$/m.exec(readFileSync(this.processOf(id).configFile, 'utf8'))![1]!.split(',');
  }

  /** Sets a key in a node's file. */
  configure(id: number, key: string, value: string): void {
    const { configFile } = this.processOf(id);
    const lines = readFileSync(configFile, 'utf8').split('\n');
    const others = lines.filter(line => line !== '' && !line.startsWith(`${key}=`));
    writeFileSync(configFile, `${[...others, `${key}=${value}`].join('\n')}\n`);
  }

  /** Formats the empty disks of a stopped node, as the runbooks do. */
  format(id: number): Promise<void> {
    const { current, release, quorum } = this.options;
    const clusterId = clusterIdOf(this.cluster.node(VOTERS.find(voter => voter !== id)!));
    const flags = ['--ignore-formatted', ...(quorum === 'dynamic' ? [NO_INITIAL_CONTROLLERS] : [])];
    return (current ?? release).format(this.processOf(id).configFile, clusterId, flags);
  }

  /** All disks of the members. A file that vanishes before it is read is empty. */
  listDisks(): DiskListing[] {
    return [...this.members].flatMap(broker =>
      this.disksOf(broker).map(root => ({
        broker,
        root: relative(this.options.folder, root),
        directories: directoriesIn(root),
        files: filesIn(root).map(path => ({ path: relative(root, path), read: () => readIfThere(path) })),
      })),
    );
  }

  /** Repeats `work` until it succeeds, as an operator would. Its client begins at the brokers that respond. */
  async admin<T>(what: string, work: (client: ClusterClient) => Promise<T>): Promise<T> {
    const deadline = performance.now() + PATIENCE_MS;
    for (;;) {
      const client = clientAt(this.bootstrap, this.runtime);
      try {
        return await work(client);
      } catch (cause) {
        if (this.isClosed || performance.now() > deadline)
          throw new Error(`${what}: not within ${PATIENCE_MS} ms: ${cause}`, { cause });
      } finally {
        client.close();
      }
      await sleep(400);
    }
  }

  partitions(): Promise<PartitionDescription[]> {
    return this.admin('the list of partitions', client => listPartitions(client));
  }

  /** Waits until every member runs, and in the metadata of each one, all partitions meet `condition`. */
  async untilAll(what: string, condition: (partition: PartitionDescription) => boolean): Promise<void> {
    await this.admin(what, async client => {
      for (const id of this.members) {
        const wrong = (await listPartitions(client, this.addressOf(id))).filter(each => !condition(each));
        if (wrong.length > 0) throw new Error(`broker ${id} has ${JSON.stringify(wrong)}`);
      }
    });
  }
}

export function directoriesIn(disk: string): string[] {
  return readdirSync(disk, { withFileTypes: true }).flatMap(entry => (entry.isDirectory() ? entry.name : []));
}

export function readIfThere(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return Buffer.alloc(0);
    throw error;
  }
}

function installCertificate(authority: CertificateAuthority, folder: string, id: number): string {
  const { privateKey, certificate } = authority.issue({
    subject: [['CN', `node-${id}`]],
    hosts: ['127.0.0.1'],
  });
  const path = join(folder, `node-${id}.pem`);
  writeFileSync(`${path}.new`, privateKey + certificate);
  renameSync(`${path}.new`, path);
  return certificate;
}
