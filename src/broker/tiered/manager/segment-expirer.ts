import { diff64, type Offset } from '../../../common/base/int64.ts';
import { logCause } from '../../../common/base/logger.ts';
import { tierOf } from '../local/log-tier.ts';
import { warnOfNewRecords } from '../../log/new-records-warning.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { type RemoteSegment, SegmentState } from '../remote-segment.ts';
import {
  deletableSegments,
  expiredUpTo,
  type NewLogStart,
  remoteLimits,
  type SizedRange,
} from './remote-retention.ts';
import type { ReplicaTerm } from './replica-term.ts';
import type { SegmentUploader } from './segment-uploader.ts';
import { graceMs, type TierContext } from './tier-context.ts';

/** The number of segments that one partition removes before the next partition has its turn. */
const DELETIONS_PER_STEP = 100;

/**
 * Applies the retention of tiered logs on their leaders, and deletes the remote segments that no replica needs:
 *
 *     the log start moves -> the in-sync followers know it -> it is on disk
 *       -> DELETE_STARTED is committed -> the objects are removed -> DELETE_FINISHED is committed
 */
export class SegmentExpirer {
  private readonly context: TierContext;
  private readonly uploader: SegmentUploader;

  constructor(context: TierContext, uploader: SegmentUploader) {
    this.context = context;
    this.uploader = uploader;
  }

  /** Why a leader deletes nothing in the tier now, as a sentence; `undefined` if it may delete. */
  obstacle(term: ReplicaTerm): string | undefined {
    const { log } = term;
    const { unreadableKeys } = log.config;
    if (this.context.isReadOnly()) {
      return 'The store has another owner, and this cluster has not taken it over: nothing is copied or deleted there.';
    }
    if (unreadableKeys.length > 0) {
      return `Nothing is deleted in the tier until ${unreadableKeys.join(' and ')} of the topic has a valid value.`;
    }
    if (!tierOf(log).hasAllEpochs)
      return 'Nothing is deleted in the tier until the leader epochs are read back from there.';
    if (term.hasUnexaminedGap)
      return 'Nothing is deleted in the tier until the store was searched for segments that the catalog lacks.';
    if (this.context.hasSession()) return undefined;
    return 'Nothing is deleted in the tier while the leader gets no answer from the controller.';
  }

  /** The offset to which retention would move the log start. */
  expiredUpTo(term: ReplicaTerm): NewLogStart | undefined {
    const { log } = term;
    const { lineage } = term.remote;
    if (lineage === undefined || !this.mayDelete(term)) return undefined;
    const { retentionMs, retentionBytes } = remoteLimits(log.config);
    if (retentionMs < 0 && retentionBytes < 0) return undefined;
    const partition = {
      retentionMs,
      isRetentionSet: log.config.isRetentionSet,
      retentionBytes,
      logStartOffset: log.logStartOffset,
      localLogStartOffset: log.localLogStartOffset,
      highWatermark: log.upperBound('highWatermark'),
      chain: lineage.chain,
      localSegments: () => localRanges(log),
    };
    return expiredUpTo(partition, this.context.runtime.clock.wallMs());
  }

  /** Needs neither the store nor a write to the catalog, so retention goes on while they are away. */
  moveLogStart({ log, name, remote }: ReplicaTerm, { offset: due, limit }: NewLogStart): void {
    const offset = log.holds.allowedUpTo('retention', due);
    if (offset < due && offset <= log.logStartOffset) return;
    const value = limit === 'retention.ms' ? log.config.retentionMs : log.config.retentionBytes;
    const fields = { partition: name, from: log.logStartOffset, to: offset, setting: `${limit}=${value}` };
    const last =
      limit === 'retention.ms' ? remote.lineage?.chain.findLast(each => each.endOffset < offset) : undefined;
    // An upload can be late, but not by a second retention: that would have deleted the segment on the disk.
    if (last !== undefined && diff64(last.changedMs, last.maxTimestamp) > 2 * value)
      warnOfNewRecords(log, Number(last.changedMs), last.maxTimestamp);
    log.maybeIncrementLogStartOffset(offset, limit, 'tier-retention');
    const subject = { type: 'topic', name: log.topicPartition.topic } as const;
    logCause(this.context.logger, subject, 'retention has moved the start of a tiered log', fields);
  }

  hasWork(term: ReplicaTerm): boolean {
    return this.deletable(term, term.agreedStart).length > 0;
  }

  /** Begins the deletion of all segments that are due, and completes some. Returns false if none is due. */
  async step(term: ReplicaTerm): Promise<boolean> {
    const { catalog, runtime } = this.context;
    const { partition } = term.remote;
    const start = term.agreedStart;
    const unmarked = (): RemoteSegment[] => this.deletable(term, start).filter(each => !isMarked(each));
    if (unmarked().length > 0) {
      await term.log.start.persistLogStartOffset();
      await catalog.catchUp(partition);
      // All partitions that wait for the catalog continue in the same turn.
      await runtime.turns.background.pause();
      // Decide anew: the configuration may have changed during the waits.
      const ids = unmarked().map(({ id }) => id);
      if (ids.length > 0) await catalog.update(partition, ids, SegmentState.DELETE_STARTED);
      term.failedUploads = term.failedUploads.filter(id => !ids.includes(id));
    }
    const marked = this.deletable(term, start).filter(isMarked).slice(0, DELETIONS_PER_STEP);
    await this.remove(term, marked);
    return marked.length > 0;
  }

  private async remove(term: ReplicaTerm, marked: readonly RemoteSegment[]): Promise<void> {
    const { catalog, store, totals, logger } = this.context;
    const removed: RemoteSegment[] = [];
    try {
      for (const segment of marked) {
        await store.remove(segment);
        term.check();
        removed.push(segment);
      }
    } finally {
      if (removed.length > 0 && term.isCurrent) {
        const ids = removed.map(({ id }) => id);
        await catalog.update(term.remote.partition, ids, SegmentState.DELETE_FINISHED);
        const bytes = removed.reduce((sum, { sizeInBytes }) => sum + sizeInBytes, 0);
        totals.deletedSegments += removed.length;
        totals.deletedBytes += bytes;
        logger.info('deleted segments in the tier', {
          partition: term.name,
          reason: reasonOf(term.log, removed),
          segments: removed.length,
          firstSegment: removed[0]!.startOffset,
          lastSegment: removed.at(-1)!.startOffset,
          bytes,
          logStartOffset: term.log.logStartOffset,
        });
      }
    }
  }

  private mayDelete(term: ReplicaTerm): boolean {
    return term.isLeader && term.isCurrent && this.obstacle(term) === undefined;
  }

  private deletable(term: ReplicaTerm, agreedStart: Offset): RemoteSegment[] {
    const { context } = this;
    const { log, remote } = term;
    const segments = context.catalog.of(remote.partition)?.segments ?? [];
    if (segments.length === 0 || !this.mayDelete(term) || context.isOnProbation()) return [];
    const lineage = remote.soundLineage;
    if (lineage === undefined) return [];
    const { remoteStorageEnable, remoteDeleteOnDisable } = log.config;
    const { clock } = context.runtime;
    const uploadOf = ({ id, brokerId }: RemoteSegment): 'running' | 'over' | 'failed' => {
      if (this.uploader.isUploading(id)) return 'running';
      if (term.failedUploads.includes(id)) return 'failed';
      const isOver = brokerId === context.brokerId || clock.monotonicMs() - term.beganMs >= graceMs(context);
      return isOver ? 'over' : 'running';
    };
    const isGivenUp = !remoteStorageEnable && remoteDeleteOnDisable && agreedStart >= log.localLogStartOffset;
    const { retentionMs } = remoteLimits(log.config);
    const own = { leaderEpoch: term.leaderEpoch, logStartOffset: log.logStartOffset };
    const { isRetentionSet } = log.config;
    const facts = {
      segments,
      lineage,
      ...own,
      agreedStart,
      isGivenUp,
      retentionMs,
      isRetentionSet,
      uploadOf,
    };
    return deletableSegments(facts, clock.wallMs());
  }
}

function reasonOf({ config, logStartOffset }: UnifiedLog, removed: readonly RemoteSegment[]): string {
  if (!config.remoteStorageEnable) return 'the tier of the topic is switched off';
  if (removed.every(({ endOffset }) => endOffset < logStartOffset))
    return 'they are below the log start offset';
  return 'they are unfinished copies, or no longer part of the log';
}

function isMarked({ state }: RemoteSegment): boolean {
  return state === SegmentState.DELETE_STARTED;
}

function localRanges({ segments: { all }, logEndOffset }: UnifiedLog): SizedRange[] {
  return all.map(({ baseOffset, writtenBytes }, slot) => ({
    baseOffset,
    nextOffset: all[slot + 1]?.baseOffset ?? logEndOffset,
    sizeInBytes: writtenBytes,
  }));
}
