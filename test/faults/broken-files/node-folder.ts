import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { BrokerProcess } from '../../support/processes/broker-process.ts';
import { launchOf, type TargetName } from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { BulkClient } from './bulk-client.ts';

/** The files of one folder, by name. */
export type Files = Map<string, Buffer>;

export const CHECKPOINT_MS = 500;
const LOG_DIRECTORIES = 4;
const PROPERTIES = {
  'broker.heartbeat.interval.ms': '200',
  'log.retention.ms': '-1',
  'log.index.interval.bytes': '500',
  // Apache Kafka leaves index files of this size after a kill.
  'log.index.size.max.bytes': '1200',
  'log.initial.task.delay.ms': '0',
  'log.segment.delete.delay.ms': '0',
  'log.cleaner.backoff.ms': '200',
  'log.cleaner.dedupe.buffer.size': '2097152',
  'log.flush.offset.checkpoint.interval.ms': String(CHECKPOINT_MS),
  'replica.high.watermark.checkpoint.interval.ms': String(CHECKPOINT_MS),
  'transaction.partition.verification.enable': 'false',
  'healing.scrub.bytes.per.second': '1000000000',
};

/** The directories of a single node, on which Odradek and Apache Kafka run in turns. */
export class NodeFolder {
  readonly path: string;
  readonly logDirectories: readonly string[];
  /** The process that was started last. */
  broker: BrokerProcess | undefined;

  constructor(path: string) {
    this.path = path;
    this.logDirectories = Array.from({ length: LOG_DIRECTORIES }, (_, index) => join(path, `disk${index}`));
  }

  async start(name: TargetName, more: Readonly<Record<string, string>> = {}): Promise<BulkClient> {
    const dataDirectory = join(this.path, 'metadata');
    const properties = {
      ...PROPERTIES,
      ...more,
      'log.dirs': this.logDirectories.join(),
      'metadata.log.dir': dataDirectory,
    };
    this.broker = await ClusterProcess.createSingle(await launchOf(name), {
      workDirectory: this.path,
      dataDirectory,
      properties,
    });
    await this.broker.start();
    return BulkClient.open(this.broker.port);
  }

  async end(how: 'stop' | 'kill'): Promise<void> {
    await this.broker?.[how]();
  }

  logDirectoryOf(partition: string): string {
    const found = this.logDirectories.find(each => existsSync(join(each, partition)));
    if (found === undefined) throw new Error(`${partition} has no folder in ${this.path}`);
    return found;
  }

  folderOf(partition: string): string {
    return join(this.logDirectoryOf(partition), partition);
  }
}

/** Reads the files of a folder, in the order of their names. */
export function readFiles(folder: string, isWanted = (_name: string) => true): Files {
  const entries = readdirSync(folder, { withFileTypes: true }).filter(each => each.isFile());
  const names = entries.map(({ name }) => name).filter(isWanted);
  return new Map(names.sort().map(name => [name, readFileSync(join(folder, name))]));
}

/** Changes a folder that has the files `before`, so that it has the files `after`. */
export function writeFiles(folder: string, before: Files, after: Files): void {
  mkdirSync(folder, { recursive: true });
  for (const name of changedNames(before, after)) {
    const bytes = after.get(name);
    if (bytes === undefined) rmSync(join(folder, name));
    else writeFileSync(join(folder, name), bytes);
  }
}

export function changedNames(before: Files, after: Files): string[] {
  return [...new Set([...before.keys(), ...after.keys()])].filter(
    name => !before.has(name) || after.get(name)?.equals(before.get(name)!) !== true,
  );
}

export function segmentsOf(files: Files): string[] {
  return [...files.keys()].filter(name => name.endsWith('.log')).sort();
}
