import type { CommittedBatch, RaftListener, SnapshotReader } from '../raft/raft-client.ts';

/**
 * Follows the level of `kraft.version`. This feature is stored in control records of the Raft log, not in the metadata
 * image.
 */
export class KRaftVersionListener implements RaftListener {
  private current = 0;

  /** The level at the last committed record; 0 if the log has none. */
  get level(): number {
    return this.current;
  }

  handleCommit(batches: readonly CommittedBatch[]): void {
    for (const batch of batches) this.read(batch);
  }

  /** The control records are in the first batch of a snapshot. */
  handleLoadSnapshot(reader: SnapshotReader): void {
    for (const batch of reader.batches()) {
      this.read(batch);
      return;
    }
  }

  handleLeaderChange(): void {}

  private read({ controlRecords }: CommittedBatch): void {
    for (const control of controlRecords) {
      if (control.type === 'kraftVersion') this.current = control.level;
    }
  }
}
