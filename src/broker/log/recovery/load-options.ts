import type { Offset } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { LogConfig } from '../../../common/config/topic/log-config.ts';
import type { ConfirmedEnd } from '../journal/journal-replay.ts';
import type { SegmentFacts } from '../state/log-manifest.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { TopicPartition } from '../format/topic-partition.ts';

export interface LoadOptions {
  readonly directory: string;
  readonly topicPartition: TopicPartition;
  readonly isFuture: boolean;
  readonly config: LogConfig;
  /** The broker was shut down cleanly, so that the segments need no recovery. */
  readonly hadCleanShutdown: boolean;
  /** From the checkpoints of the log directory; 0 if they have no entry for the partition. */
  readonly recoveryPoint: Offset;
  readonly logStartOffset: Offset;
  readonly highWatermark?: Offset;
  /**
   * Set on a broker with a tier, where a log may start below its first segment. `config` cannot tell, since it may be
   * out of date. `given`: the log starts at `logStartOffset`. `epochs`: the checkpoint does not list the log yet, and
   * it starts with its leader epochs.
   */
  readonly remoteStart?: 'given' | 'epochs' | undefined;
  /** The partition is or may have been in the cleaner checkpoint, so that offsets may be missing anywhere. */
  readonly isCompacted?: boolean;
  /** The partition's entry in the cleaner checkpoint. */
  readonly cleanerCheckpoint?: Offset | undefined;
  /** The corrupt segments that an earlier release has listed in `scrub-checkpoint`. */
  readonly suspects?: readonly SegmentFacts[];
  /** The caller has the producer state in memory and passes it to `takeOver`, so none is read. */
  readonly inheritsProducers?: boolean;
  /**
   * For the metadata log: the end of a valid snapshot. The batches below it are not needed, so they are not checked if
   * all later ones are intact.
   */
  readonly coveredOffset?: Offset | undefined;
  /** The result of the journals' replay, by token. */
  readonly confirmedEnds?: ReadonlyMap<string, ConfirmedEnd>;
  /** The ids of the log directories whose journals were replayed. */
  readonly directoryIds?: readonly string[];
  /** Called before each segment that is recovered. */
  readonly onRecovery?: (segment: LogSegment) => void;
  /** The directory was just created and is empty. */
  readonly isNew?: boolean;
  readonly topicId?: Uuid | undefined;
}
