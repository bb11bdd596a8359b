import type { StrayMark } from '../format/log-file-names.ts';

/**
 * The kinds of files and directories that a broker keeps beside its replicas. A directory has its kind in its name.
 *
 * | kind      | what it is                                            | deleted                                      |
 * |-----------|-------------------------------------------------------|----------------------------------------------|
 * | `old`     | the log that a new copy has replaced                  | when the copy is in sync                     |
 * | `spare`   | a replica that is no longer assigned here, or doubled | expires while its partition is in sync       |
 * | `aside`   | bytes that recovery has set aside                     | expires                                      |
 * | `held`    | records that may have no other copy                   | only with its topic                          |
 * | `earlier` | anything that an earlier release or Apache Kafka kept | only by the operator                         |
 *
 * All but `earlier` go with their topic. A file expires after `healing.keep.ms`, or when its disk is short of space.
 */
export type KeptKind = StrayMark | 'earlier';

/** What the current metadata says about a partition, by topic id. */
export interface PartitionFacts {
  /** The metadata log shows the deletion. A topic that is merely unknown is not deleted. */
  readonly isTopicDeleted: boolean;
  /** It has a leader, and `min.insync.replicas` in sync, or all of its replicas if there are fewer. */
  readonly isInSync: boolean;
  /** The state of this broker's replica. */
  readonly here: 'inSync' | 'behind' | 'unassigned';
}

export type Fate = 'delete' | 'expire' | 'keep';

/** `facts` is `undefined` if the topic id cannot be read, or if the topic is unknown. */
export function fateOf(kind: KeptKind, facts: PartitionFacts | undefined): Fate {
  if (kind === 'earlier') return 'keep';
  if (facts?.isTopicDeleted === true) return 'delete';
  if (kind === 'aside') return 'expire';
  if (kind === 'held' || facts === undefined) return 'keep';
  if (kind === 'old' && facts.here === 'inSync') return 'delete';
  if (!facts.isInSync) return 'keep';
  return kind === 'old' && facts.here === 'unassigned' ? 'delete' : 'expire';
}
