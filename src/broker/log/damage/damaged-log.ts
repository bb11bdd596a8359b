import type { Offset } from '../../../common/base/int64.ts';
import type { LeaderEpochFileCache } from '../leader-epoch-file-cache.ts';
import type { ProducerStateManager } from '../producers/producer-state-manager.ts';
import type { Damage } from '../segment/log-segment.ts';
import type { LogSegments } from '../segment/log-segments.ts';
import type { TopicPartition } from '../topic-partition.ts';

/** The parts of a `UnifiedLog` that its checks use. */
export interface DamagedLog {
  readonly topicPartition: TopicPartition;
  readonly directory: string;
  readonly logDirectory: string;
  readonly segments: LogSegments;
  readonly leaderEpochCache: LeaderEpochFileCache;
  readonly producerState: ProducerStateManager;
  readonly cleanerCheckpoint: Offset | undefined;
  readonly logStartOffset: Offset;
  readonly stagedEndOffset: Offset;
  readonly life: number;
  readonly isOffline: boolean;
  readonly isDiskSlow: boolean;
  readonly damage: { readonly all: readonly Damage[] };
  readonly manifest: { write(): Promise<void> };
  forgetRemovedSegments(): void;
  storageError(error: unknown): unknown;
}
