import { existsSync, linkSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CheckpointFile } from '../../../src/broker/log/disk/checkpoint-file.ts';
import {
  HIGH_WATERMARK_CHECKPOINT,
  LEADER_EPOCH_CHECKPOINT,
  offsetPrefix,
  PARTITION_METADATA,
  RECOVERY_POINT_CHECKPOINT,
} from '../../../src/broker/log/format/log-file-names.ts';
import { createServingTopics, waitForLeaders } from '../wire/serving-topics.ts';
import type { BrokerProcess } from '../processes/broker-process.ts';
import { batchOf, OldSegment } from '../logs/old-segment.ts';

/*
 * An old broker, of Odradek or of Apache Kafka: by default 2.4 TB of the last six days in 400 partitions, on 3.3 GB of
 * disk. No setting is changed, and every file has its true length and full indexes. It differs from a real one in this:
 *
 * - All partitions have the same records, and share their closed segments by hard links. So the page cache holds far
 *   more of the data than it could in reality, and deleting a segment frees no blocks. Nothing may truncate or rewrite
 *   a closed segment in place. Active segments are not shared.
 * - Only `wholeBytes` of segments have all their batches. The others have batches at both ends and a hole between, which
 *   is corrupt for whoever reads it. That includes the recovery of an active segment after a crash.
 * - The whole segments are those that the scrubber reads first. With its defaults it begins a minute after a start and
 *   needs 128 s for each GiB, so it meets the first hole after five minutes. A longer test raises `wholeBytes`.
 * - Each batch has one record of zeros without a key. There is one leader epoch, and all producers have expired.
 */

const GIB = 2 ** 30;
const DAY_MS = 86_400_000;
/** Version 1, the checksum, and no producers. */
const EMPTY_SNAPSHOT = Buffer.from('000148674bc700000000', 'hex');

export interface OldShape {
  readonly topic: string;
  readonly partitions: number;
  /** Of each partition. */
  readonly closedSegments: number;
  readonly segmentBytes: number;
  readonly activeBytes: number;
  /** Above 4,096, each batch has an entry in the indexes. The default gives nearly the largest indexes there can be. */
  readonly batchBytes: number;
  /** Of a closed segment; an active one has its share. A marker takes the place of a batch, and is smaller. */
  readonly abortsPerSegment: number;
  /** The disk space for segments without a hole: first the closed ones from the oldest on, then the active ones. */
  readonly wholeBytes: number;
  /** The bytes with batches at each end of every other segment. */
  readonly edgeBytes: number;
  readonly firstOffset: number;
  /** The age of the first record. The last one is about as old as the fixture. */
  readonly ageMs: number;
}

export const OLD_SHAPE: OldShape = {
  topic: 'old',
  partitions: 400,
  closedSegments: 5,
  segmentBytes: GIB,
  activeBytes: GIB / 2,
  batchBytes: 4200,
  abortsPerSegment: 0,
  wholeBytes: 2 * GIB,
  edgeBytes: 64 * 1024,
  firstOffset: 5_000_000_000,
  ageMs: 6 * DAY_MS,
};

/** The offsets and times are those of each partition. */
export interface OldTopic extends OldShape {
  /** The last one is the active segment's. */
  readonly baseOffsets: readonly number[];
  readonly endOffset: number;
  /** No partition has a hole below this offset. */
  readonly wholeEndOffset: number;
  /** The length of the `.log` files of all partitions. */
  readonly bytes: number;
  timestampOf(offset: number): number;
}

/** Gives a running broker an old topic between a clean stop and a start. Returns when all its partitions are served. */
export async function makeOld(broker: BrokerProcess, options: Partial<OldShape> = {}): Promise<OldTopic> {
  const { topic, partitions } = { ...OLD_SHAPE, ...options };
  await createServingTopics(broker.port, [topic], partitions);
  await broker.stop();
  const old = writeOldTopic([broker.dataDirectory], options);
  await broker.start();
  await waitForLeaders(broker.port, [topic], partitions);
  return old;
}

/** Replaces all replicas of an existing topic in the log directories of cleanly stopped brokers on one file system. */
export function writeOldTopic(logDirectories: readonly string[], options: Partial<OldShape> = {}): OldTopic {
  const shape = { ...OLD_SHAPE, ...options };
  const { topic, partitions, firstOffset, closedSegments } = shape;
  const batch = batchOf(shape.batchBytes);
  const closedBatches = Math.floor(shape.segmentBytes / batch.length);
  const baseOffsets = Array.from({ length: closedSegments + 1 }, (_, at) => firstOffset + at * closedBatches);
  const endOffset = baseOffsets.at(-1)! + Math.floor(shape.activeBytes / batch.length);
  const stepMs = Math.max(1, Math.floor(shape.ageMs / Math.max(1, endOffset - firstOffset)));
  const nowMs = Date.now();
  const timestampOf = (offset: number): number => nowMs - (endOffset - offset) * stepMs;

  // The scrubber takes the partitions in the order of their names.
  const folders = Array.from({ length: partitions }, (_, partition) => `${topic}-${partition}`)
    .sort()
    .flatMap(name => logDirectories.map(directory => join(directory, name)))
    .filter(existsSync);
  if (folders.length < partitions) throw new Error(`create ${topic} with ${partitions} partitions first`);
  for (const folder of folders) reset(folder, firstOffset, [...baseOffsets.slice(1), endOffset]);

  let [bytes, room, wholeEndOffset] = [0, shape.wholeBytes, firstOffset];
  for (const [at, baseOffset] of baseOffsets.entries()) {
    const batches = (baseOffsets[at + 1] ?? endOffset) - baseOffset;
    const aborts = Math.floor((shape.abortsPerSegment * batches) / closedBatches);
    const segment = new OldSegment({ baseOffset, batches, batch, aborts, timestampOf });
    let shared: string[] | undefined;
    for (const folder of folders) {
      if (shared !== undefined) {
        for (const name of shared) linkSync(join(folders[0]!, name), join(folder, name));
        continue;
      }
      room -= segment.bytes;
      const names = segment.write(folder, room >= 0 ? Number.POSITIVE_INFINITY : shape.edgeBytes);
      if (at < closedSegments) shared = names;
    }
    bytes += partitions * segment.bytes;
    if (room >= 0) wholeEndOffset = baseOffset + batches;
  }
  const old = { ...shape, baseOffsets, endOffset, wholeEndOffset, bytes, timestampOf };
  for (const directory of logDirectories) {
    moveCheckpoint(directory, RECOVERY_POINT_CHECKPOINT, old);
    moveCheckpoint(directory, HIGH_WATERMARK_CHECKPOINT, old);
  }
  return old;
}

function reset(folder: string, firstOffset: number, snapshotOffsets: readonly number[]): void {
  for (const name of readdirSync(folder)) if (name !== PARTITION_METADATA) rmSync(join(folder, name));
  writeFileSync(join(folder, LEADER_EPOCH_CHECKPOINT), CheckpointFile.format([`0 ${firstOffset}`]));
  for (const offset of snapshotOffsets)
    writeFileSync(join(folder, `${offsetPrefix(offset)}.snapshot`), EMPTY_SNAPSHOT);
}

/** Sets the topic's entries to its end. The file loses its checksum. */
function moveCheckpoint(directory: string, name: string, old: OldTopic): void {
  const path = join(directory, name);
  const lines = existsSync(path) ? CheckpointFile.parse(readFileSync(path), path) : [];
  const entries = lines.filter(line => !line.startsWith('#') && !line.startsWith(`${old.topic} `));
  for (let partition = 0; partition < old.partitions; partition++) {
    if (!existsSync(join(directory, `${old.topic}-${partition}`))) continue;
    entries.push(`${old.topic} ${partition} ${old.endOffset}`);
  }
  writeFileSync(path, CheckpointFile.format(entries));
}
