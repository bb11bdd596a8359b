import type { ControllerLog } from '../../../src/broker/controller/writer/controller-log-writer.ts';
import type { MetadataLogState } from '../../../src/broker/metadata/loader/metadata-loader.ts';
import type { CommittedBatch, RaftListener } from '../../../src/broker/raft/raft-client.ts';

const EPOCH = 1;

/** A quorum of one controller that commits what was appended in a turn when that turn is over, and keeps none of it. */
export class InstantQuorum implements ControllerLog, MetadataLogState {
  readonly nodeId: number;
  /** Records appended so far. */
  recordCount = 0;
  private readonly commit: (batches: readonly CommittedBatch[]) => void;
  private waiting: CommittedBatch[] = [];
  private end = 0;

  constructor(nodeId: number, commit: (batches: readonly CommittedBatch[]) => void) {
    this.nodeId = nodeId;
    this.commit = commit;
  }

  elect(listener: RaftListener): void {
    listener.handleLeaderChange({ leaderId: this.nodeId, epoch: EPOCH });
  }

  highWatermark(): number {
    return this.end;
  }

  logEndOffset(): number {
    return this.end;
  }

  scheduleAppend(epoch: number, records: readonly Buffer[]): number {
    if (this.waiting.length === 0) {
      queueMicrotask(() => {
        const batches = this.waiting;
        this.waiting = [];
        this.commit(batches);
      });
    }
    const baseOffset = this.end;
    this.end += records.length;
    this.recordCount += records.length;
    this.waiting.push({
      baseOffset,
      lastOffset: this.end - 1,
      epoch,
      appendTimestamp: 0,
      sizeInBytes: records.reduce((sum, { length }) => sum + length, 0),
      records,
      controlRecords: [],
    });
    return this.end - 1;
  }

  resign(): void {}
}
