import { add64, type Offset } from '../../../common/base/int64.ts';
import type { CommittedBatch, LeaderAndEpoch, RaftListener } from '../raft-client.ts';
import type { ReplicatedLog } from '../storage/replicated-log.ts';
import { decodeBatch, validBatches } from '../storage/raft-batch.ts';
import { RecordsSnapshotReader } from '../storage/snapshot-file.ts';

/** The most bytes that are read from the log for one listener in one turn of the event loop. */
const CATCH_UP_BYTES = 256 * 1024;
/** The most records from memory in one call of a listener, which applies them as one change. */
const DELIVERY_RECORDS_MAX = 500;

/** The position of one listener in the log. */
export class ListenerContext {
  readonly listener: RaftListener;
  /** The base offset of the next batch for the listener. */
  nextOffset: Offset = 0;
  /** A read of the log for this listener is under way. */
  reading = false;
  removed = false;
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
  }

  deliver(batches: readonly CommittedBatch[]): void {
    const last = batches.at(-1);
    if (last === undefined) return;
    this.nextOffset = add64(last.lastOffset, 1);
    this.listener.handleCommit(batches);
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

/** The first of `batches`, as many as a listener gets in one turn of the event loop, and at least one. */
export function forOneTurn(batches: readonly CommittedBatch[]): readonly CommittedBatch[] {
  let records = 0;
  const end = batches.findIndex(batch => {
    records += batch.records.length;
    return records > DELIVERY_RECORDS_MAX;
  });
  return end === -1 ? batches : batches.slice(0, Math.max(1, end));
}

/** Reads committed batches from `startOffset` on, up to `endOffset` (exclusive) or {@link CATCH_UP_BYTES}. */
export function readCommitted(
  log: ReplicatedLog,
  startOffset: Offset,
  endOffset: Offset,
): CommittedBatch[] | Promise<CommittedBatch[]> {
  const decode = (bytes: Buffer): CommittedBatch[] => {
    const batches: CommittedBatch[] = [];
    for (const batch of validBatches(bytes)) {
      if (batch.baseOffset < startOffset) continue;
      if (batch.baseOffset >= endOffset) break;
      batches.push(decodeBatch(batch));
    }
    return batches;
  };
  const bytes = log.read(startOffset, CATCH_UP_BYTES);
  return Buffer.isBuffer(bytes) ? decode(bytes) : bytes.then(decode);
}
