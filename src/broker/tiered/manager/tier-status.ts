/** The state of one replica's part of the tier. */
export interface PartitionTierStatus {
  /** False until the broker has read the partition's remote segments. All numbers are 0 until then. */
  readonly isLoaded: boolean;
  /** The finished segments that agree with the replica. Overlapping segments each count with their full size. */
  readonly remoteBytes: number;
  readonly remoteSegments: number;
  /** The closed local segments that are not in the tier yet. 0 while copying is switched off. */
  readonly copyLagBytes: number;
  readonly copyLagSegments: number;
  /** The remote segments that are below the log start offset, or whose deletion has begun. */
  readonly deleteLagBytes: number;
  readonly deleteLagSegments: number;
  /** Why copying or deleting does not go on, as a sentence for the operator. Only the leader knows it. */
  readonly problem: string | undefined;
}

/** The work of one broker since its start. */
export interface TierTotals {
  readonly copiedBytes: number;
  readonly copiedSegments: number;
  readonly copyErrors: number;
  readonly deletedBytes: number;
  readonly deletedSegments: number;
  readonly deleteErrors: number;
  /** The sum of the times for which uploads have waited for the copy quota. */
  readonly copyThrottledMs: number;
}

/** Remote segments of a topic id that the cluster does not know and that nobody has seen deleted. They are kept. */
export interface UnknownTopic {
  readonly topic: string;
  readonly topicId: string;
  readonly remoteBytes: number;
  readonly remoteSegments: number;
}
