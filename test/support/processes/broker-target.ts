import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ApacheKafkaVersion, apacheKafka } from '../apache-kafka/apache-kafka.ts';
import type { BrokerLaunch, BrokerProcess } from './broker-process.ts';
import {
  type ClusterOptions,
  ClusterProcess,
  type NodeOptions,
  singleNode,
  type SingleNodeOptions,
} from './cluster-process.ts';
import { freePort } from './free-ports.ts';
import { odradek } from './odradek-process.ts';

/** The broker that a suite is run against: `TARGET=apache-kafka-4.4.0` proves the suite itself on the oracle. */
export type TargetName = 'odradek' | `apache-kafka-${ApacheKafkaVersion}`;

const TARGETS: readonly TargetName[] = [
  'odradek',
  'apache-kafka-4.4.0',
  'apache-kafka-4.3.0',
  'apache-kafka-3.9.1',
];

/** The target named by the environment variable `TARGET`; our own broker without it. */
export function targetName(): TargetName {
  const wanted = process.env['TARGET'] ?? 'odradek';
  const found = TARGETS.find(name => name === wanted);
  if (found === undefined) throw new Error(`TARGET is ${wanted}; it must be one of ${TARGETS.join(', ')}`);
  return found;
}

/**
 * The kinds of Apache Kafka that share clusters and directories with ours, each with the release at whose feature levels
 * new storage starts then.
 */
export const NEIGHBOURS = [
  { neighbour: 'apache-kafka-4.4.0', release: '4.4' },
  { neighbour: 'apache-kafka-4.3.0', release: '4.3' },
] as const satisfies readonly { neighbour: TargetName; release: string }[];

/**
 * `release`: new storage starts at the feature levels of that release in place of the newest, so that an older broker can
 * live with them.
 */
export async function launchOf(name: TargetName, release?: string): Promise<BrokerLaunch> {
  const launch =
    name === 'odradek'
      ? odradek()
      : await apacheKafka(name.slice('apache-kafka-'.length) as ApacheKafkaVersion);
  if (release === undefined) return launch;
  return {
    ...launch,
    format: (configFile, clusterId, more) =>
      launch.format(configFile, clusterId, ['--release-version', release, ...more]),
  };
}

/** A new folder under the system's temporary folder; `KEEP=1` leaves it there for a look. */
export function temporaryFolder(label: string): { path: string; remove: () => void } {
  const path = mkdtempSync(join(tmpdir(), `odradek-${label}-`));
  const remove = () => {
    if (process.env['KEEP'] !== '1') rmSync(path, { recursive: true, force: true });
  };
  return { path, remove };
}

/** A started broker with a data folder of its own. */
export interface StartedTarget {
  readonly broker: BrokerProcess;
  /** Ends the broker and removes its folder. */
  dispose(): Promise<void>;
}

/** The keys of a check that a separate controller gets too, because Apache Kafka reads them in that role. */
const CONTROLLER_KEYS =
  /^(broker\.session\.timeout\.ms|delete\.topic\.enable|group\.\w+\.(min|max)\..+|remote\.log\.storage\.system\.enable|unstable\..+)$/;
const IS_CONTROLLER_SEPARATE = process.env['CONTROLLER'] === 'separate';
/** The id of the node that is the controller of {@link startTarget}. The broker has the id 1. */
export const CONTROLLER_ID = IS_CONTROLLER_SEPARATE ? 100 : 1;

/** Takes the controller's role away from a single node, and gives it to a node whose file lacks the broker's keys. */
async function withSeparateController(single: ClusterOptions): Promise<ClusterOptions> {
  const node = single.nodes[0]!;
  const given = Object.entries(node.properties ?? {});
  const own = given.find(([key]) => /^(listeners|process\.roles|controller\.quorum\..+)$/.test(key));
  if (own !== undefined) throw new Error(`CONTROLLER=separate is not for this check, which sets ${own[0]}`);
  const { launch, controllerPort = await freePort() } = node;
  const properties = Object.fromEntries(given.filter(([key]) => CONTROLLER_KEYS.test(key)));
  const nodes: NodeOptions[] = [
    { id: CONTROLLER_ID, roles: ['controller'], launch, controllerPort, properties },
    { ...node, roles: ['broker'], controllerPort },
  ];
  return { ...single, nodes };
}

/**
 * Starts the suite's target (or another) in a new folder. It is a combined node, or with `CONTROLLER=separate` in the
 * environment a broker and a controller in two processes.
 */
export async function startTarget(
  label: string,
  options: Partial<SingleNodeOptions> = {},
  name: TargetName = targetName(),
): Promise<StartedTarget> {
  const folder = temporaryFolder(label);
  let cluster: ClusterProcess | undefined;
  const dispose = async (): Promise<void> => {
    await cluster?.node(1).process.dispose();
    await cluster?.dispose();
    folder.remove();
  };
  try {
    const single = singleNode(await launchOf(name), { workDirectory: folder.path, ...options });
    cluster = await ClusterProcess.create(
      IS_CONTROLLER_SEPARATE ? await withSeparateController(single) : single,
    );
    await cluster.start();
    return { broker: cluster.node(1).process, dispose };
  } catch (error) {
    await dispose();
    throw error;
  }
}
