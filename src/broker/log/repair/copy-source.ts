import type { Offset } from '../../../common/base/int64.ts';

/** A place that may have a good copy of a log's records. It holds only records of the same topic id and cluster. */
export interface CopySource {
  /** For messages: `broker 2`, `the tier`, `the backup`. */
  readonly name: string;
  /** The source is one log that one cleaner has compacted, so that a missing record proves that it is obsolete. */
  readonly isReplica: boolean;
  /**
   * Returns committed batches, from the one that holds or follows `offset` on. They are not checked, and the last one may
   * be incomplete. Rejects with a message for the operator.
   */
  read(offset: Offset): Promise<Buffer>;
}

/** A repair cannot be done now. The log is unchanged, and the message tells the operator why. */
export class RepairRefusedError extends Error {
  constructor(reason: string) {
    super(reason);
    this.name = 'RepairRefusedError';
  }
}
