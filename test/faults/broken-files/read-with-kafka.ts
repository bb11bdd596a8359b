import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { ByPartition } from './bulk-client.ts';
import type { DrawnPartition } from './drawn-partition.ts';
import type { NodeFolder } from './node-folder.ts';
import type { Reading } from './reading.ts';

export const KAFKA = 'apache-kafka-4.4.0';

/** Apache Kafka does not start if its recovery indexes a corrupt base offset. No segment is this large. */
const NO_INDEX_ENTRIES = { 'log.index.interval.bytes': '100000' };
/** An exception for one partition that keeps Apache Kafka from serving the others. */
const REFUSAL =
  /(?:fatal fault|publishing fault|during logs loading).*\n.*(?:\/disk\d\/|on partition )([\w-]+)[/ ]/g;
const STARTS_MAX = 5;

/** Starts Apache Kafka on a copy of `original`, and reads all partitions. A partition that it refuses reads as empty. */
export async function readWithKafka(
  original: NodeFolder,
  copy: NodeFolder,
  partitions: readonly DrawnPartition[],
): Promise<ByPartition<Reading>[]> {
  const refused = new Set<string>();
  for (let starts = 0; starts < STARTS_MAX; starts++) {
    rmSync(copy.path, { recursive: true, force: true });
    cpSync(original.path, copy.path, { recursive: true });
    for (const name of refused) rmSync(copy.folderOf(name), { recursive: true });
    raiseHighWatermarks(copy, partitions);
    const reading = copy.start(KAFKA, NO_INDEX_ENTRIES).then(client => client.readFromStart(partitions));
    await Promise.allSettled([reading]);
    await copy.end('kill');
    const output = readFileSync(copy.broker!.logFile, 'utf8');
    const names = Array.from(output.matchAll(REFUSAL), match => match[1]!);
    for (const name of names) refused.add(name);
    if (names.length > 0) continue;
    // Its cleaner also ends if a moved partition is in two checkpoints, which is not Odradek's doing.
    expect
      .soft(output.match(/Duplicate key #.*/)?.[0], "an entry that ends Apache Kafka's cleaner")
      .toBeUndefined();
    return reading;
  }
  throw new Error(`Apache Kafka refuses too many partitions: ${[...refused].join(', ')}`);
}

/** The only replica serves its whole log anyway. Apache Kafka refuses a log if it looks up a lower one in corrupt bytes. */
function raiseHighWatermarks({ logDirectories }: NodeFolder, partitions: readonly DrawnPartition[]): void {
  const entries = partitions.map(({ topic, index }) => `${topic} ${index} 1000000\n`);
  for (const path of logDirectories)
    writeFileSync(join(path, 'replication-offset-checkpoint'), `0\n${entries.length}\n${entries.join('')}`);
}
