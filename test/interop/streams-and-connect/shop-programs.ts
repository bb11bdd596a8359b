import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import {
  compileConformanceProgram,
  fetchKafkaStreams,
  JAVA_FLAGS,
} from '../../support/clients/client-tools.ts';
import type { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { type RunningCommand, startCommand } from '../../support/processes/run-command.ts';
import { type ShopRecord, shopRecord } from './shop-results.ts';

/* The programs of `java/streams`: the shop, what feeds it, and what reads its results. */

const PROGRESS_MS = 60_000;
/** The longest that one of them runs. */
export const PROGRAM_MS = 900_000;
/** Of a Java program that is told to end. */
const SIGTERM_EXIT = 143;

const running: RunningCommand[] = [];

/** Ends all that were started. */
export function killPrograms(): void {
  for (const { child } of running.splice(0)) child.kill('SIGKILL');
}

/** Starts one of the shop's programs; every line of it goes to `say`, split at its tabs. */
export async function program(
  args: readonly string[],
  say: (words: string[]) => void,
  flags: readonly string[] = [],
): Promise<RunningCommand> {
  const classPath = await compileConformanceProgram('streams', await fetchKafkaStreams());
  const command = startCommand('java', [...JAVA_FLAGS, ...flags, '-cp', classPath, 'Main', ...args], {
    keepInputOpen: args[0] === 'feed',
    timeoutMs: PROGRAM_MS,
    allowedExitCodes: [SIGTERM_EXIT],
    onLine: line => say(line.split('\t')),
  });
  running.push(command);
  return command;
}

/** One instance of the application. */
export class Instance {
  readonly notes: string[] = [];
  /** Records that it has read back from changelogs since its state was deleted. */
  restored = 0;
  private readonly name: string;
  private readonly cluster: ClusterProcess;
  private readonly stateDirectory: string;
  private readonly protocol: 'classic' | 'streams';
  private command: RunningCommand | undefined;

  constructor(
    name: string,
    cluster: ClusterProcess,
    path: string,
    protocol: 'classic' | 'streams' = 'classic',
  ) {
    this.name = name;
    this.cluster = cluster;
    this.stateDirectory = join(path, `state-${name}`);
    this.protocol = protocol;
  }

  async start(): Promise<void> {
    const replication = `${this.cluster.brokers.length}`;
    const args = ['app', this.cluster.bootstrap, this.stateDirectory, replication];
    const say = ([kind, text = '', count]: string[]): void => {
      if (kind === 'note') this.notes.push(`${this.name}: ${text}`);
      if (kind === 'restored') this.restored += Number(count);
    };
    // Kafka Streams 4.4 loses results on any broker when it finds a RocksDB store without a checkpoint during a
    // rebalance. It aborts the transaction that the thread's other tasks share, and later commits their offsets.
    const flags = [
      '-Dstores=memory',
      `-Dgroup.protocol=${this.protocol}`,
      `-Dlog.file=${this.stateDirectory}.log`,
    ];
    this.command = await program(args, say, flags);
  }

  /** kill -9. */
  async kill(): Promise<void> {
    this.command!.child.kill('SIGKILL');
    await this.command!.result.catch(() => {});
  }

  deleteState(): void {
    rmSync(this.stateDirectory, { recursive: true, force: true });
    this.restored = 0;
  }

  async pause(ms: number): Promise<void> {
    this.command!.child.kill('SIGSTOP');
    await sleep(ms);
    this.command!.child.kill('SIGCONT');
  }

  /** Rejects if it was ended by anything but this. */
  async stop(): Promise<void> {
    if (this.command!.child.exitCode !== null) throw new Error(`instance ${this.name} has ended by itself`);
    this.command!.child.kill('SIGTERM');
    await this.command!.result;
  }
}

export interface Contents {
  readonly records: ShopRecord[];
  /** Of each partition the offset after its last record, which the isolation level sees. */
  readonly ends: string[];
}

export async function read(
  cluster: ClusterProcess,
  isolation: string,
  topics: readonly string[],
): Promise<Contents> {
  const contents: Contents = { records: [], ends: [] };
  const reader = await program(['read', cluster.bootstrap, isolation, ...topics], ([kind, ...words]) => {
    if (kind === 'record') contents.records.push(shopRecord(words));
    if (kind === 'end') contents.ends.push(words.join(' '));
  });
  await reader.result;
  // It prints them as its hash map has them, which differs from one process to the next.
  contents.ends.sort();
  return contents;
}

/** A folder for the brokers and the instances. It stays if the test fails: only the logs tell who has lost a result. */
export function shopFolder(name: string): string {
  const folder = temporaryFolder(name);
  onTestFinished(({ task }) => {
    if (task.result?.state === 'fail') console.log(`the logs and the state stay in ${folder.path}`);
    else folder.remove();
  });
  return folder.path;
}

/** Waits for all expected results. Returns the stall, if there is one, so that the ledger can name what is missing. */
export async function waitForResults(
  expected: ReadonlyMap<string, readonly string[]>,
  seen: ReadonlyMap<string, number>,
  details: () => string,
): Promise<string[]> {
  try {
    for (const [topic, lines] of expected)
      await waitForCount(topic, () => seen.get(topic) ?? 0, lines.length, details);
    return [];
  } catch (error) {
    return [String(error)];
  }
}

/** Waits until `seen` says so many; rejects when it stands still for PROGRESS_MS. */
export async function waitForCount(
  what: string,
  seen: () => number,
  wanted: number,
  details: () => string,
): Promise<void> {
  let last = seen();
  let since = Date.now();
  while (seen() < wanted) {
    await sleep(100);
    if (seen() !== last) since = Date.now();
    last = seen();
    if (Date.now() - since > PROGRESS_MS) {
      throw new Error(`${what}: ${last} of ${wanted}, and no more for ${PROGRESS_MS} ms\n${details()}`);
    }
  }
}
