import { countWhile } from '../../../common/base/collections/count-while.ts';
import { add64, type Offset } from '../../../common/base/int64.ts';
import type { CommittedBatch, LeaderAndEpoch, RaftListener } from '../raft-client.ts';
import type { ReplicatedLog } from '../storage/replicated-log.ts';
import { decodeBatch, validBatches } from '../storage/raft-batch.ts';
import { RecordsSnapshotReader } from '../storage/snapshot-file.ts';

/** The most records in one call of a listener, which applies them as one change. */
const DELIVERY_RECORDS_MAX = 500;

/** The position of one listener in the log. */
export class ListenerContext {
  readonly listener: RaftListener;
  /** The base offset of the next batch for the listener. */
  nextOffset: Offset = 0;
  /** A read of the log for this listener is under way. */
  reading = false;
  /** The committed batches of the last read of the log, until the listener has got all of them. */
  readAhead: readonly CommittedBatch[] = [];
  private heardLeader: LeaderAndEpoch | undefined;
  private started = false;

  constructor(listener: RaftListener) {
    this.listener = listener;
  }

  /** Loads the newest snapshot if the log no longer has the next batch, or if the listener is new. */
  maybeLoadSnapshot(log: ReplicatedLog): void {
    const id = log.latestSnapshotId();
    const isFirst = !this.started;
    this.started = true;
    if (id === undefined || id.offset === 0) return;
    if (this.nextOffset >= log.startOffset && !(isFirst && this.nextOffset < id.offset)) return;
    const raw = log.readSnapshot(id);
    if (raw === undefined) throw new Error(`the snapshot ${id.offset}-${id.epoch} is not there`);
    try {
      this.listener.handleLoadSnapshot(new RecordsSnapshotReader(raw));
    } finally {
      raw.close();
    }
    this.nextOffset = id.offset;
    this.readAhead = [];
  }

  /** Gives the listener its next batches below `endOffset`: as many as it gets in one turn of the event loop. */
  deliverSome(batches: readonly CommittedBatch[], endOffset: Offset): void {
    const start = countWhile(batches.length, slot => batches[slot]!.baseOffset < this.nextOffset);
    let end = start;
    for (let records = 0; end < batches.length && batches[end]!.lastOffset < endOffset; end++) {
      records += batches[end]!.records.length;
      if (records > DELIVERY_RECORDS_MAX && end > start) break;
    }
    if (end === batches.length) this.readAhead = [];
    if (end === start) return;
    this.nextOffset = add64(batches[end - 1]!.lastOffset, 1);
    this.listener.handleCommit(batches.slice(start, end));
  }

  /**
   * Notifies the listener of a leader change. `epochStartOffset` is the start of the epoch if this node leads it: the
   * listener must then receive all earlier batches first.
   */
  maybeTellLeader(leader: LeaderAndEpoch, epochStartOffset: Offset | undefined): void {
    if (this.heardLeader?.epoch === leader.epoch && this.heardLeader.leaderId === leader.leaderId) return;
    if (epochStartOffset !== undefined && this.nextOffset <= epochStartOffset) return;
    this.heardLeader = leader;
    this.listener.handleLeaderChange(leader);
  }
}

/** Decodes the batches of `bytes` from `startOffset` on, up to `endOffset` (exclusive). */
export function committedIn(bytes: Buffer, startOffset: Offset, endOffset: Offset): CommittedBatch[] {
  const batches: CommittedBatch[] = [];
  for (const batch of validBatches(bytes)) {
    if (batch.baseOffset < startOffset) continue;
    if (batch.baseOffset >= endOffset) break;
    batches.push(decodeBatch(batch));
  }
  return batches;
}
