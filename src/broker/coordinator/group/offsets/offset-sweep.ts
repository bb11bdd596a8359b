import type { Offset } from '../../../../common/base/int64.ts';
import type { Logger } from '../../../../common/base/logger.ts';
import { Errors } from '../../../../common/protocol/errors.ts';
import type { Runtime } from '../../../../common/runtime/runtime.ts';
import { type TopicPartition, topicPartitionKey } from '../../../log/format/topic-partition.ts';
import type { MetadataImage } from '../../../metadata/image/metadata-image.ts';
import type { GroupCoordinatorConfig } from '../common/group-coordinator-config.ts';
import { isOfTopic } from './offset-and-metadata.ts';
import type { OverdueOffset } from './offset-retention.ts';
import { mapBytesOf, offsetBytesOf } from './offsets.ts';
import { IdleSweep } from '../../../memory/idle-sweep.ts';

/** The least memory of an empty group of any type. */
const GROUP_BYTES = 1_000;
/** Overdue offsets go if groups take more than this share of their limit. That is before they are reported. */
const MEMORY_SHARE = 0.7;
/** Overdue offsets never take more than this, because each listing of groups includes theirs. */
const MEMORY_BYTES_MAX = 128 * 1024 * 1024;
const NAMED_GROUPS_MAX = 20;

/** A group that has overdue offsets, or that has neither offsets nor members. */
export interface IdleGroup {
  readonly groupId: string;
  readonly overdue: readonly OverdueOffset[];
}

/** Asks the leaders for the log start offsets, in the order of `partitions`. A failure is an entry's error code. */
export type ReadLogStarts = (
  partitions: readonly TopicPartition[],
) => Promise<readonly { readonly errorCode: number; readonly offset: Offset }[]>;

export interface OffsetSweepOptions {
  readonly config: GroupCoordinatorConfig;
  readonly metadata: () => MetadataImage;
  readonly logStarts: ReadLogStarts;
  /** One entry for each group of this broker; `undefined` for a group that is not idle. */
  readonly groups: () => Iterable<IdleGroup | undefined>;
  /** Removes those of `offsets` that are still overdue, and then the group if it is unused. Resolves with their number. */
  readonly expire: (groupId: string, offsets: readonly OverdueOffset[]) => Promise<number>;
}

/**
 * Removes a broker's overdue offsets, and its groups without offsets and members, once in each check interval (G6),
 * and sooner if memory is short.
 *
 * | an overdue offset                                                        | is      |
 * |--------------------------------------------------------------------------|---------|
 * | has a retention that the operator or the client has set                  | removed |
 * | belongs to a partition that is gone, or lies below its log start         | removed |
 * | has any other log start, or its leader does not tell the log start       | kept    |
 * | would be kept, but the memory is used up by those of more recent groups  | removed |
 */
export class OffsetSweep {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: OffsetSweepOptions;
  private readonly schedule: IdleSweep;

  constructor(runtime: Runtime, logger: Logger, options: OffsetSweepOptions) {
    this.runtime = runtime;
    this.logger = logger;
    this.options = options;
    const warn = (error: unknown) =>
      logger.warn('the check for expired offsets failed', { error: String(error) });
    const intervalMs = () => options.config.offsetsRetentionCheckIntervalMs;
    this.schedule = new IdleSweep(runtime, intervalMs, () => this.sweep().catch(warn));
  }

  close(): void {
    this.schedule.close();
  }

  private async sweep(): Promise<void> {
    const { config, groups } = this.options;
    if (config.isExpiryPaused?.()) return;
    const { background } = this.runtime.turns;
    const idle: IdleGroup[] = [];
    await background.each(groups(), group => group && idle.push(group));
    const starts = await this.logStartsOf(idle);
    const useless: IdleGroup[] = [];
    const kept: KeptGroup[] = [];
    await background.each(idle, ({ groupId, overdue }) => {
      const { stays = [], goes = [] } = Object.groupBy(overdue, each => {
        const isPassed = (starts.get(topicPartitionKey(each)) ?? 0) > each.offset.committedOffset;
        return isPassed || !this.mayStay(each) ? 'goes' : 'stays';
      });
      if (stays.length > 0) kept.push(keptGroup(groupId, stays));
      if (stays.length === 0 || goes.length > 0) useless.push({ groupId, overdue: goes });
    });
    const offsets = await this.remove(useless);
    if (offsets > 0) this.logger.info('removed expired offsets', { offsets });
    await this.keepToLimit(kept);
  }

  /** Whether only the log start or a lack of memory can end an overdue offset. */
  private mayStay({ topic, partition, offset }: OverdueOffset): boolean {
    const { config, metadata } = this.options;
    if (!config.keepsOverdueOffsets || offset.expireTimestampMs !== undefined) return false;
    const image = metadata().topics.topic(topic);
    return image?.partitions[partition] !== undefined && isOfTopic(offset, image.id);
  }

  /** By the key of the partition. A partition whose look-up has failed has no entry. */
  private async logStartsOf(groups: readonly IdleGroup[]): Promise<Map<string, Offset>> {
    const asked = new Map<string, TopicPartition>();
    await this.runtime.turns.background.each(groups, ({ overdue }) => {
      for (const each of overdue) if (this.mayStay(each)) asked.set(topicPartitionKey(each), each);
    });
    const answers = await this.options.logStarts([...asked.values()]);
    const starts = new Map<string, Offset>();
    for (const [index, key] of [...asked.keys()].entries()) {
      const { errorCode, offset } = answers[index]!;
      if (errorCode === Errors.NONE) starts.set(key, offset);
    }
    return starts;
  }

  /** Removes the overdue offsets of the groups that were away for longest, until the others fit into the memory. */
  private async keepToLimit(kept: KeptGroup[]): Promise<void> {
    const { groups } = this.runtime.memory;
    const keptBytes = kept.reduce((sum, { bytes }) => sum + bytes, 0);
    const leftBytes = Math.floor(groups.limitBytes * MEMORY_SHARE) - (groups.usedBytes() - keptBytes);
    const limitBytes = Math.max(0, Math.min(leftBytes, MEMORY_BYTES_MAX));
    let excessBytes = keptBytes - limitBytes;
    if (excessBytes <= 0) return;
    const oldest: KeptGroup[] = [];
    for (const group of kept.sort((a, b) => a.sinceMs - b.sinceMs)) {
      oldest.push(group);
      excessBytes -= group.bytes;
      if (excessBytes <= 0) break;
    }
    const offsets = await this.remove(oldest);
    if (offsets === 0) return;
    this.logger.warn(
      'the memory for offsets that are older than 7 days is used up, so the oldest were removed, and their groups ' +
        'begin at auto.offset.reset: delete unused groups, or give the broker more memory',
      {
        offsets,
        groups: oldest.length,
        mostRecentGroups: oldest.slice(-NAMED_GROUPS_MAX).map(({ groupId }) => groupId),
        limitBytes,
      },
    );
  }

  /** Resolves with the number of removed offsets. The next sweep finds a group whose write has failed. */
  private async remove(groups: readonly IdleGroup[]): Promise<number> {
    const counts = await this.runtime.turns.background.map(groups, ({ groupId, overdue }) =>
      this.options.expire(groupId, overdue).catch(() => 0),
    );
    return counts.reduce((sum, count) => sum + count, 0);
  }
}

interface KeptGroup extends IdleGroup {
  /** The latest time from which the retention of one of the offsets counts; wall clock, ms. */
  readonly sinceMs: number;
  readonly bytes: number;
}

function keptGroup(groupId: string, overdue: readonly OverdueOffset[]): KeptGroup {
  let bytes = GROUP_BYTES + mapBytesOf(groupId);
  for (const topic of new Set(overdue.map(each => each.topic))) bytes += mapBytesOf(topic);
  for (const { offset } of overdue) bytes += offsetBytesOf(offset);
  const sinceMs = overdue.reduce((latest, each) => Math.max(latest, Number(each.sinceMs)), 0);
  return { groupId, overdue, sinceMs, bytes };
}
