import { readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Arena } from '../../support/traffic/arena.ts';
import type { ClientName } from '../../support/traffic/client-history.ts';
import type { Traffic } from '../../support/traffic/traffic.ts';
import type { BrokerLaunch } from '../../support/processes/broker-process.ts';
import { launchOf, targetName } from '../../support/processes/broker-target.ts';
import type { ClusterNode, ClusterProcess, NodeOptions } from '../../support/processes/cluster-process.ts';
import { FAULT_PATIENCE } from '../../support/faults/fault-patience.ts';
import { lastSeen, until } from '../../support/runner/until.ts';
import { Disk, type DiskKind } from './disk.ts';
import { FOUR_NODES, type Layout, VOTERS } from './layouts.ts';
import { NUMBERED_TOPIC, NumberedTransactions } from '../../support/traffic/numbered-transactions.ts';
import { addressOf, createNetwork, onHostOf } from './network.ts';

/** One of these runs beside franz-go. */
export const SECOND_CLIENTS = ['java', 'librdkafka'] as const;

/** These follow the short timeouts of `ClusterProcess`. */
const PROPERTIES = {
  'replica.lag.time.max.ms': '4000',
  'transaction.state.log.num.partitions': '4',
  'log.dirs.min.free.bytes': `${8 * 1024 * 1024}`,
};
/** Small answers, so that a throttle can hold a reassignment of a few kilobytes. */
const SMALL_FETCHES = { 'replica.fetch.max.bytes': '2048' };

export interface TestbedOptions {
  /** Default: {@link FOUR_NODES}. */
  readonly layout?: Layout;
  /** Keeps the metadata log off the disk with the partitions. */
  readonly hasMetadataDisk?: boolean;
  readonly disks?: DiskKind;
  /** For every node; they follow the usual ones. */
  readonly properties?: Readonly<Record<string, string>>;
  /** Runs the nodes under libfaketime, so that {@link Testbed.setClock} works. */
  readonly hasOwnClocks?: boolean;
}

/**
 * Nodes in a sandbox, each with a network namespace and a disk of its own, under the load of an idempotent
 * producer, a consumer group and transactions.
 */
export class Testbed {
  readonly arena: Arena;
  readonly cluster: ClusterProcess;
  /** That of franz-go. */
  readonly traffic: Traffic;
  readonly transactions: NumberedTransactions;
  readonly layout: Layout;
  private readonly disks: ReadonlyMap<number, Disk>;

  private constructor(
    arena: Arena,
    transactions: NumberedTransactions,
    layout: Layout,
    disks: ReadonlyMap<number, Disk>,
  ) {
    this.arena = arena;
    this.cluster = arena.cluster;
    this.traffic = arena.traffics[0]!;
    this.transactions = transactions;
    this.layout = layout;
    this.disks = disks;
  }

  static async start(options: TestbedOptions, secondClient?: ClientName): Promise<Testbed> {
    const launch = await launchOf(targetName());
    const { layout = FOUR_NODES } = options;
    const { assignments, receivers, zoneOf } = layout;
    await createNetwork(layout.nodes);
    const disks = new Map<number, Disk>();
    const nodes: NodeOptions[] = [];
    for (const id of layout.nodes) {
      const disk = await Disk.create(join(tmpdir(), `disk-${id}`), options.disks ?? 'plain');
      disks.set(id, disk);
      nodes.push({
        id,
        roles: VOTERS.includes(id) ? ['broker', 'controller'] : ['broker'],
        launch: inSandbox(launch, id, options),
        host: addressOf(id),
        dataDirectory: join(disk.mountPoint, 'data'),
        properties: {
          ...PROPERTIES,
          ...(receivers.includes(id) ? SMALL_FETCHES : {}),
          ...(zoneOf && { 'broker.rack': zoneOf(id) }),
          ...(options.hasMetadataDisk ? { 'metadata.log.dir': join(tmpdir(), `metadata-${id}`) } : {}),
          ...options.properties,
        },
      });
    }
    const arena = await Arena.start({
      nodes,
      clients: secondClient === undefined ? ['franz-go'] : ['franz-go', secondClient],
      assignments,
      strictCommits: targetName() === 'odradek',
    });
    return new Testbed(arena, await NumberedTransactions.start(arena.cluster, assignments), layout, disks);
  }

  /** The topics of the clients. */
  get topics(): string[] {
    return [...this.arena.topics, NUMBERED_TOPIC];
  }

  diskOf({ id }: ClusterNode): Disk {
    return this.disks.get(id)!;
  }

  /** Sets a node's wall clock off by `seconds`, within a second. Its monotonic clock stays right, as under NTP. */
  setClock({ id }: ClusterNode, seconds: number): void {
    writeFileSync(clockFile(id), `${seconds < 0 ? '' : '+'}${seconds}\n`);
  }

  logOf({ process }: ClusterNode): string {
    return readFileSync(process.logFile, 'utf8');
  }

  async waitForLog(node: ClusterNode, text: RegExp): Promise<void> {
    await until(`${text} in the log of node ${node.id}`, () => text.test(this.logOf(node)), FAULT_PATIENCE);
  }

  /**
   * Waits until the cluster serves: from now on, each client's record is acknowledged on every partition, and a new transaction is
   * committed and read. Returns the milliseconds that this took. Throws after `limitMs`.
   */
  async waitForService(limitMs: number): Promise<number> {
    const { transactions, arena } = this;
    const since = performance.now();
    // The transaction with the number `size` may have begun already.
    const next = transactions.outcomes.size + 1;
    const waiting = () => arena.traffics.filter(({ history }) => history.silentSince(since).length > 0);
    const serves = () => waiting().length === 0 && transactions.hasShown(next);
    if (await lastSeen(serves, { ...FAULT_PATIENCE, timeout: limitMs })) return performance.now() - since;
    const silent = waiting().map(
      ({ topic, history }) => `silent partitions [${history.silentSince(since)}] of ${topic}`,
    );
    throw new Error(`no service within ${limitMs} ms: ${[...silent, transactions.describe()].join('; ')}`);
  }

  /** Waits until every broker is back and every replica of every topic is in sync. */
  async waitUntilHealthy(): Promise<void> {
    const { topics } = await this.cluster.metadata();
    await this.cluster.waitUntilHealthy(topics.map(({ name }) => name!));
  }

  /** Ends the load, and returns the findings of all checkers. */
  async verify(): Promise<string[]> {
    await this.transactions.drain();
    const ended = this.cluster.nodes.filter(({ process }) => process.unexpectedExit !== undefined);
    if (ended.length > 0) return ended.map(({ id }) => `node ${id} has ended by itself`);
    return [...(await this.transactions.verify()), ...(await this.arena.verify())];
  }
}

function clockFile(id: number): string {
  return join(tmpdir(), `clock-${id}`);
}

function inSandbox(launch: BrokerLaunch, id: number, { hasOwnClocks }: TestbedOptions): BrokerLaunch {
  writeFileSync(clockFile(id), '+0\n');
  const clock = {
    // The loader replaces $LIB by the folder of this architecture's libraries.
    LD_PRELOAD: '/usr/$LIB/faketime/libfaketimeMT.so.1',
    FAKETIME_TIMESTAMP_FILE: clockFile(id),
    FAKETIME_CACHE_DURATION: '1',
    FAKETIME_DONT_FAKE_MONOTONIC: '1',
    FAKETIME_FORCE_MONOTONIC_FIX: '0',
    FAKETIME_DISABLE_SHM: '1',
    NO_FAKE_STAT: '1',
  };
  const env = { ...process.env, ...(hasOwnClocks ? clock : {}) };
  return { ...launch, command: (...args) => onHostOf(id, { ...launch.command(...args), env }) };
}
