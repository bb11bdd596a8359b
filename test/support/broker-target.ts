import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ApacheKafkaVersion, apacheKafka } from './apache-kafka.ts';
import { type BrokerLaunch, type BrokerOptions, BrokerProcess } from './broker-process.ts';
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

/** Starts the suite's target (or another) in a new folder. */
export async function startTarget(
  label: string,
  options: Partial<BrokerOptions> = {},
  name: TargetName = targetName(),
): Promise<StartedTarget> {
  const folder = temporaryFolder(label);
  let broker: BrokerProcess;
  try {
    broker = await BrokerProcess.create(await launchOf(name), { workDirectory: folder.path, ...options });
    await broker.start();
  } catch (error) {
    folder.remove();
    throw error;
  }
  return {
    broker,
    async dispose() {
      await broker.dispose();
      folder.remove();
    },
  };
}
