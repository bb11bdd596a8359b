/**
 * The purpose of a transfer that is part of a backlog.
 *
 * | kind       | transfers                                                                                          |
 * |------------|----------------------------------------------------------------------------------------------------|
 * | `urgent`   | reads that other clients wait for: of a coordinator, an in-sync follower or the metadata log       |
 * | `consumer` | the reads of consumers and share groups                                                            |
 * | `copy`     | the reads and writes of new replicas, moves, repairs and restores, and the reads of uploads        |
 * | `upkeep`   | the cleaner, and all reads without a name, such as those of a recovery, an index or a time look-up |
 */
export type BacklogKind = 'urgent' | 'consumer' | 'copy' | 'upkeep';

/** The party for which a log directory reads old records, or writes a copy. Users take turns at the volume. */
export interface VolumeUser {
  readonly kind: BacklogKind;
  /** Transfers with the same kind and name share their turns, however many partitions they concern. */
  readonly name: string;
}

export const UNNAMED_USER: VolumeUser = { kind: 'upkeep', name: '' };
