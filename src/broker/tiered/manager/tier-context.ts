import type { Logger } from '../../../common/base/logger.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { SegmentCatalog } from '../catalog/segment-catalog.ts';
import type { SegmentStore } from '../layout/segment-store.ts';
import type { RemoteSegment, TopicIdPartition } from '../remote-segment.ts';
import type { TierTotals } from './tier-status.ts';

/** The number of rounds after which an upload of a former leader counts as ended. */
const GRACE_ROUNDS = 4;

/** The number of rounds between two lists of a partition's objects. */
const SURVEY_ROUNDS = 20;

/** The store's evidence about the clusters that have written to the folder of a partition. */
export interface Origins {
  /** Whether another cluster has the topic's id, and so the same folder. */
  readonly hasRelatives: boolean;
  /** The segments that a backup shows to be this cluster's, as far as they fit its leader epochs. */
  readonly ownIds: ReadonlySet<Uuid>;
}

/** The surroundings that all parts of the manager share. */
export interface TierContext {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly brokerId: number;
  readonly config: () => KafkaConfig;
  readonly store: SegmentStore;
  readonly catalog: SegmentCatalog;
  /** Whether the store belongs to another cluster: this one is restored and has not taken it over, or is fenced. */
  readonly isReadOnly: () => boolean;
  /** Whether deletions in the store wait, because the broker has started in a new place. */
  readonly isOnProbation: () => boolean;
  /** Whether the controller has answered within the broker's session. Otherwise the metadata may be old. */
  readonly hasSession: () => boolean;
  /** Reads which segments this cluster has deleted, although the store keeps their objects for a backup. */
  readonly readDeletions: () => Promise<(segment: RemoteSegment) => boolean>;
  readonly readOrigins: (partition: TopicIdPartition) => Promise<Origins>;
  readonly totals: Record<Exclude<keyof TierTotals, 'copyThrottledMs'>, number>;
}

export function roundMs({ config }: TierContext): number {
  return Math.min(config().long('remote.log.manager.task.interval.ms'), 0x7fff_ffff);
}

/** The time that a broker gets to notice that it no longer leads, and to end its upload. */
export function graceMs(context: TierContext): number {
  return GRACE_ROUNDS * roundMs(context);
}

/** The time after which a leader compares the catalog with the store again. */
export function surveyMs(context: TierContext): number {
  return SURVEY_ROUNDS * roundMs(context);
}
