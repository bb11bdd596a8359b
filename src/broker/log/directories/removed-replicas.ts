import {
  add64,
  type LeaderEpoch,
  max64,
  min64,
  type Offset,
  parseInt64,
} from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { DiskError } from '../../../common/runtime/runtime.ts';
import { isNoRoom } from '../disk/log-dir-space.ts';
import { PARTITION_METADATA, strayDirectoryName, WAITING_SUFFIX } from '../format/log-file-names.ts';
import { PartitionMetadataFile } from '../format/partition-metadata-file.ts';
import type { LogEnvironment } from '../state/log-environment.ts';
import type { UnifiedLog } from '../unified-log.ts';
import { uniqueId } from './log-copying.ts';
import type { LogDirectory } from './log-directory.ts';

const FACTS = new RegExp(`-(\\d+)\\.([0-9a-f]{32})s(\\d+)e(\\d+)l(\\d*)(k?)(g?)${WAITING_SUFFIX}$`);

/** Why and how a replica leaves this broker. */
export interface Removal {
  readonly isTopicDeleted?: boolean;
  readonly wasLeader?: boolean;
  /** The leader epoch that the reassignment has begun with a clean election. */
  readonly electedEpoch?: LeaderEpoch | undefined;
}

/** The directory of a replica that a reassignment has taken from this broker. */
export interface RemovedReplica {
  readonly path: string;
  readonly directory: LogDirectory;
  /** `undefined` if it cannot be read. */
  readonly topicId: Uuid | undefined;
  readonly partition: number;
  /** Its offsets [`start`, `end`) may be acknowledged. */
  readonly start: Offset;
  end: Offset;
  /** The leader epoch of the last of them, or -1. */
  readonly epoch: LeaderEpoch;
  /**
   * Set until the leader of `electedEpoch` has told which records above `highWatermark` were never committed. It is not
   * stored, so after a restart all of them count as acknowledged.
   */
  openTail?: { readonly electedEpoch: LeaderEpoch; readonly highWatermark: Offset } | undefined;
  /** It has records of its `KeptRange`. */
  readonly isKept: boolean;
  readonly mayHaveGaps: boolean;
  readonly deleteDelayMs: number;
  /** When this process has removed or found it. Monotonic clock. */
  readonly sinceMs: number;
  /** Only then does a missing topic mean a deleted one, and not lost metadata. */
  hasSeenTopic: boolean;
}

/**
 * The facts are in the name, so that one rename records them, also on a full disk. Apache Kafka sees a stray.
 *
 * Only the leader knows which records are committed. A follower's high watermark lags, so it claims its whole log.
 */
export function waitingDirectoryName(log: UnifiedLog, { wasLeader }: Removal): string {
  const { localLogStartOffset: start, highWatermark, logEndOffset, local } = log;
  // A leader knows its high watermark only from the start of its epoch on.
  const committedEnd = max64(highWatermark, local.leaderEpochCache.latest?.startOffset ?? 0);
  const end = wasLeader ? min64(committedEnd, logEndOffset) : logEndOffset;
  const { kept, hasGaps } = local.manifest;
  const epoch = end > start ? local.leaderEpochCache.epochForOffset(add64(end, -1)) : undefined;
  const flags =
    (kept.overlaps(start, logEndOffset) ? 'k' : '') + (local.mayBeCompacted || hasGaps ? 'g' : '');
  const facts = `s${start}e${end}l${epoch ?? ''}${flags}`;
  return strayDirectoryName(log.topicPartition, `${uniqueId(local.environment)}${facts}waiting`);
}

export type Fate = 'delete' | 'stray';

/**
 * The removed replicas that wait until a remaining replica is shown to have their records. Being in sync does not show
 * that: its files may be corrupt or gone, possibly unnoticed.
 */
export class RemovedReplicas {
  readonly waiting = new Set<RemovedReplica>();
  onAdded: (() => void) | undefined;
  private readonly environment: LogEnvironment;
  private readonly onSettled: (replica: RemovedReplica, path: string, fate: Fate) => Promise<void>;

  constructor(environment: LogEnvironment, onSettled: RemovedReplicas['onSettled']) {
    this.environment = environment;
    this.onSettled = onSettled;
  }

  /** Returns `false` unless `path` has a {@link waitingDirectoryName}. Startup knows no `topicId` and no `openTail`. */
  add(
    directory: LogDirectory,
    path: string,
    deleteDelayMs: number,
    { topicId, openTail }: Partial<RemovedReplica> = {},
  ): boolean {
    const [, partition, , from = '', to = '', epoch, kept, gaps] = FACTS.exec(path) ?? [];
    const [start, end] = [parseInt64(from), parseInt64(to)];
    if (start === undefined || end === undefined) return false;
    this.waiting.add({
      path,
      directory,
      topicId: topicId ?? this.readTopicId(path),
      partition: Number(partition),
      start,
      end,
      epoch: epoch ? Number(epoch) : -1,
      openTail,
      isKept: kept === 'k',
      mayHaveGaps: gaps === 'g',
      deleteDelayMs,
      sinceMs: this.environment.runtime.clock.monotonicMs(),
      hasSeenTopic: topicId !== undefined,
    });
    this.onAdded?.();
    return true;
  }

  /** Renames the directory, and resolves with its new path. It waits on if the disk is too full. Never rejects. */
  async settle(replica: RemovedReplica, fate: Fate): Promise<string | undefined> {
    const { state } = replica.directory;
    const path = replica.path.replace(FACTS, `-$1.$2-${fate}`);
    let isSettled = false;
    try {
      await state.changesDone(state.path);
      if (!state.isOffline) await this.environment.disk.rename(replica.path, path);
      isSettled = !state.isOffline;
    } catch (error) {
      if (isNoRoom(error)) return undefined;
      if ((error as DiskError).code !== 'ENOENT') state.fail(error as Error);
    }
    // A kept replica counts as waiting until it is reported as a stray, so that the broker never looks empty.
    if (isSettled) await this.onSettled(replica, path, fate);
    this.waiting.delete(replica);
    return isSettled ? path : undefined;
  }

  private readTopicId(path: string): Uuid | undefined {
    try {
      return PartitionMetadataFile.parse(this.environment.disk.readFileSync(`${path}/${PARTITION_METADATA}`));
    } catch {
      return undefined;
    }
  }
}
