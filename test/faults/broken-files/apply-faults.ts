import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { MANIFEST, parseRollMarkName } from '../../../src/broker/log/format/log-file-names.ts';
import type { RecordBatch } from '../../../src/common/record/record-batch.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import { validBatches } from '../../support/logs/valid-batches.ts';
import { FILE_FAULTS, type FileFault, type Scene } from './file-faults.ts';
import type { DrawnPartition } from './drawn-partition.ts';
import {
  changedNames,
  type Files,
  type NodeFolder,
  readFiles,
  segmentsOf,
  writeFiles,
} from './node-folder.ts';
import { isCheckpoint, type Plan, type Snapshots } from './write-history.ts';

const MOVED = 'moved';
const CHECKPOINTS_LOST = 'checkpoints lost';
const OLD_CHECKPOINTS = 'old checkpoints';
export const OVERLAP = 'segments overlap';
const GAPS = 'gaps of compaction';

/** A partition after its faults. */
export interface Case {
  readonly partition: DrawnPartition;
  readonly faults: readonly FileFault[];
  /** The names of its faults, and of the states above. */
  readonly circumstances: readonly string[];
  /** The batches of its segments before the faults. */
  readonly written: readonly RecordBatch[];
  /** The batches with a valid checksum in its segments after the faults. */
  readonly valid: readonly RecordBatch[];
  /** The end of the first segment that is shorter than its roll mark says, or `Infinity`. */
  readonly lostEndOffset: number;
}

/** Changes the files of a stopped node. A fault counts only if it has changed a file. */
export function applyFaults(
  node: NodeFolder,
  partitions: readonly DrawnPartition[],
  { early, late }: Snapshots,
  { ending, isDurable }: Plan,
  random: SimRandom,
): Case[] {
  const [lost, old] = node.logDirectories as [string, string];
  const checkpoints = [...readFiles(lost, isCheckpoint)];
  const kept = checkpoints.filter(([name]) => !name.startsWith('recovery-point') && random.chance(0.3));
  replaceCheckpoints(lost, new Map(kept));
  replaceCheckpoints(old, random.pick([early, late]).get(old)!);

  return partitions.map((partition, index) => {
    const { name, random } = partition;
    const other = early.get(partitions.at(index - 1)!.name)!;
    const folder = node.folderOf(name);
    const before = readFiles(folder);
    const files = new Map(before);
    const foreign = other.get(segmentsOf(other)[0]!)!;
    const faults = drawFaults({
      files,
      early: early.get(name)!,
      late: late.get(name)!,
      foreign,
      wasKilled: ending === 'kill',
      isDurable: isDurable === true,
      random,
    });
    writeFiles(folder, before, files);
    if (random.chance(0.3)) renameSync(folder, join(random.pick(node.logDirectories), name));
    expect(
      changedNames(files, readFiles(node.folderOf(name))),
      `files of ${name} without their fault`,
    ).toEqual([]);

    const [written, valid] = [batchesIn(before), batchesIn(files)];
    const holds = {
      [MOVED]: node.folderOf(name) !== folder,
      [CHECKPOINTS_LOST]: node.logDirectoryOf(name) === lost,
      [OLD_CHECKPOINTS]: node.logDirectoryOf(name) === old,
      [OVERLAP]: faults[0]?.kind === 'habit' && stepsBetween(valid).some(step => step < 0),
      [GAPS]: stepsBetween(written).some(step => step > 0),
    };
    const states = Object.entries(holds).flatMap(([state, isSo]) => (isSo ? [state] : []));
    const showsSynced =
      before.has(MANIFEST) || !(holds[MOVED] || holds[CHECKPOINTS_LOST] || holds[OLD_CHECKPOINTS]);
    return {
      partition,
      faults,
      circumstances: [...faults.map(fault => fault.name), ...states],
      written,
      valid,
      lostEndOffset: lostEndOf(files, before, showsSynced),
    };
  });
}

/** The faults and states that the plan allows, and that no partition has. */
export function missedFaults(cases: readonly Case[], { writers, ending, isDurable }: Plan): string[] {
  const possible = FILE_FAULTS.filter(
    ({ kind }) => kind !== 'crash' || (ending === 'kill' && isDurable !== true),
  )
    .map(({ name }) => name)
    .filter(name => name !== 'own files removed' || writers[2] === 'odradek');
  return [MOVED, CHECKPOINTS_LOST, OLD_CHECKPOINTS, OVERLAP, GAPS, ...possible].filter(
    name => !cases.some(({ circumstances }) => circumstances.includes(name)),
  );
}

function replaceCheckpoints(logDirectory: string, files: Files): void {
  const before = readFiles(logDirectory, isCheckpoint);
  writeFiles(logDirectory, before, files);
  expect(changedNames(before, readFiles(logDirectory, isCheckpoint)), 'changed checkpoints').not.toEqual([]);
}

/** Applies up to two faults. */
function drawFaults(scene: Scene): FileFault[] {
  const { files, random } = scene;
  const takesEffect = (fault: FileFault): boolean => {
    const before = new Map(files);
    fault.apply(scene);
    return changedNames(before, files).length > 0;
  };
  if (random.chance(0.08)) return [];
  const harmless = FILE_FAULTS.filter(({ kind }) => kind === 'harmless');
  const harmful = FILE_FAULTS.filter(({ kind }) => kind !== 'harmless');
  let first: FileFault;
  do first = random.pick(random.chance(0.15) ? harmless : harmful);
  while (!takesEffect(first));
  // Apache Kafka does not start if it has to replay corrupt batches for a lost producer snapshot.
  // A loss of records together with the files that show it is outside the promise.
  if (first.kind === 'corruption' || first.mayMislead || random.chance(0.75)) return [first];
  const second = random.pick(harmless);
  return takesEffect(second) ? [first, second] : [first];
}

/**
 * An old copy's mark beside an unchanged segment shows no loss, if the log's manifest or its checkpoint shows that the
 * segment is synced. Without both, a segment that compaction has shortened since looks like one that has lost its end.
 */
function lostEndOf(files: Files, before: Files, showsSynced: boolean): number {
  for (const name of [...files.keys()].sort()) {
    const segment = name.replace(/\..*/, '.log');
    const bytes = files.get(segment);
    if (showsSynced && !before.has(name) && bytes === before.get(segment)) continue;
    if (bytes !== undefined && bytes.length < (parseRollMarkName(name) ?? 0))
      return Number(validBatches(bytes).at(-1)?.nextOffset ?? Number.parseInt(name, 10));
  }
  return Infinity;
}

function batchesIn(files: Files): RecordBatch[] {
  return segmentsOf(files).flatMap(name => validBatches(files.get(name)!));
}

/** The number of offsets between each batch and the next one. */
function stepsBetween(batches: readonly RecordBatch[]): number[] {
  return batches
    .slice(1)
    .map(({ baseOffset }, index) => Number(baseOffset) - Number(batches[index]!.nextOffset));
}
