import { join } from 'node:path';
import { diff64, type LeaderEpoch, min64, type Offset } from '../../../common/base/int64.ts';
import { writeTopicId } from '../../../broker/log/format/partition-metadata-file.ts';
import { withChecksum } from '../../../broker/log/state/leader-epoch-file-cache.ts';
import {
  LEADER_EPOCH_CHECKPOINT,
  LOG_SUFFIX,
  offsetPrefix,
  PRODUCER_SNAPSHOT_SUFFIX,
} from '../../../broker/log/format/log-file-names.ts';
import { ProducerSnapshotFile } from '../../../broker/log/producers/producer-snapshot-file.ts';
import { RecordBatch } from '../../../common/record/record-batch.ts';
import { firstOffsetOf } from '../../../common/record/stored-batch.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import type { PartitionPlan } from '../source/partition-plan.ts';
import { RestoredEpochs } from './restored-epochs.ts';

const SEGMENT_BYTES = 128 * 1024 * 1024;
/** Indexes store offsets relative to the base offset of their segment, as int32. */
const SEGMENT_OFFSETS = 0x7fff_ffff;

/**
 * Writes the same log into the directories of several replicas, without fsync. It writes no indexes: the first start of
 * the broker builds them, as after a crash.
 */
export class ReplicaFiles {
  /** The offset after the last batch. */
  nextOffset: Offset;
  readonly epochs: RestoredEpochs;
  private readonly disk: Disk;
  private readonly plan: PartitionPlan;
  private readonly directories: readonly string[];
  private segment: { readonly baseOffset: Offset; sizeInBytes: number } | undefined;
  private unwritten: { readonly baseOffset: Offset; readonly position: number; readonly parts: Buffer[] }[] =
    [];

  constructor(disk: Disk, plan: PartitionPlan, logDirs: readonly string[]) {
    this.disk = disk;
    this.plan = plan;
    this.directories = logDirs.map(logDir => join(logDir, plan.name));
    this.nextOffset = plan.baseOffset;
    this.epochs = new RestoredEpochs(plan);
    for (const directory of this.directories) {
      disk.makeDirectorySync(directory);
      writeTopicId(disk, directory, plan.partition.topicId);
    }
  }

  /** Adds a batch that has its offsets. Its bytes must stay unchanged until {@link flush}. */
  add(batch: RecordBatch): void {
    const isTooFar = (baseOffset: Offset): boolean => diff64(batch.lastOffset, baseOffset) > SEGMENT_OFFSETS;
    if (
      this.segment === undefined ||
      this.segment.sizeInBytes >= SEGMENT_BYTES ||
      isTooFar(this.segment.baseOffset)
    ) {
      // Recovery takes a hole between two segments for corruption, so a hole goes into the next segment if it can.
      const first = firstOffsetOf(batch);
      this.segment = {
        baseOffset: isTooFar(this.nextOffset) ? first : min64(first, this.nextOffset),
        sizeInBytes: 0,
      };
    }
    const { baseOffset, sizeInBytes: position } = this.segment;
    if (this.unwritten.at(-1)?.baseOffset !== baseOffset)
      this.unwritten.push({ baseOffset, position, parts: [] });
    this.unwritten.at(-1)!.parts.push(batch.bytes);
    this.segment.sizeInBytes += batch.sizeInBytes;
    this.nextOffset = batch.nextOffset;
    this.epochs.take(batch);
  }

  /** Gives a new batch its offset and the leader epoch, adds it, and returns it. */
  append(
    bytes: Buffer,
    offset = this.nextOffset,
    leaderEpoch: LeaderEpoch = this.plan.leaderEpoch,
  ): RecordBatch {
    const batch = new RecordBatch(bytes);
    batch.setBaseOffset(offset);
    batch.setPartitionLeaderEpoch(leaderEpoch);
    this.add(batch);
    return batch;
  }

  async flush(): Promise<void> {
    for (const { baseOffset, position, parts } of this.unwritten.splice(0))
      await this.write(offsetPrefix(baseOffset) + LOG_SUFFIX, Buffer.concat(parts), position);
  }

  async finish(): Promise<void> {
    const { baseOffset, producers } = this.plan;
    const epochs = this.epochs.entries();
    await this.flush();
    if (this.segment === undefined)
      await this.write(offsetPrefix(baseOffset) + LOG_SUFFIX, Buffer.alloc(0), 0);
    if (epochs.length > 0) await this.write(LEADER_EPOCH_CHECKPOINT, withChecksum(epochs), 0);
    if (producers.length === 0) return;
    const snapshot = ProducerSnapshotFile.format(producers, producers.length);
    await this.write(offsetPrefix(baseOffset) + PRODUCER_SNAPSHOT_SUFFIX, snapshot, 0);
  }

  private async write(name: string, bytes: Buffer, position: number): Promise<void> {
    for (const directory of this.directories) {
      const file = await this.disk.open(join(directory, name), 'write');
      try {
        if (bytes.length > 0) await file.write([bytes], position);
      } finally {
        await file.close();
      }
    }
  }
}
