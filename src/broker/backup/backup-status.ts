/** The state of one broker's backup, for metrics and `odradek why`. */
export interface BackupStatus {
  /** `no-key`: the operator has given no key. `read-only`: a restored cluster has not taken the store over. */
  readonly state: 'on' | 'no-key' | 'read-only';
  /**
   * The time since the newest complete backup of this broker read its logs, in ms: a restore would lose that much.
   * It is infinite while a partition is not known to have any backup.
   */
  readonly ageMs: number;
  /** The bytes of records that the newest backup holds for the partitions of this broker. */
  readonly sizeInBytes: number;
  /** The reason why the backup is not complete, as a sentence for the operator; `undefined` if it is complete. */
  readonly problem: string | undefined;
  /** Sentences about troubles that leave the newest backup of this broker complete, and need the operator. */
  readonly warnings: readonly string[];
  /** The number of states that the backup keeps because the cluster has lost their records. Each has a warning. */
  readonly keptStates: number;
}
