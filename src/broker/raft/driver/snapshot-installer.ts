import { sub64 } from '../../../common/base/int64.ts';
import type { LimitedLogger } from '../../../common/base/logger.ts';
import type { RaftEvent, Ready } from '../core/ready.ts';
import type { RawSnapshotWriter, ReplicatedLog } from '../storage/replicated-log.ts';
import { readSnapshotHeader, snapshotProblem } from '../storage/snapshot-file.ts';

/** A part of a snapshot, as the leader has sent it. The parts come in order; position 0 begins a new snapshot. */
export type SnapshotChunk = NonNullable<Ready['snapshotChunk']>;

/** Writes the snapshot that a leader sends, and replaces the log by it when it is complete. */
export class SnapshotInstaller {
  private readonly log: ReplicatedLog;
  private readonly logger: LimitedLogger;
  private writer: RawSnapshotWriter | undefined;

  constructor(log: ReplicatedLog, logger: LimitedLogger) {
    this.log = log;
    this.logger = logger;
  }

  /** Writes a part of the snapshot. After the last part it returns the event that tells the core the result. */
  write(chunk: SnapshotChunk, leaderId: number | undefined): RaftEvent | undefined {
    const { log } = this;
    if (chunk.position === 0) {
      this.writer?.close();
      this.writer = log.createSnapshot(chunk.id);
    }
    this.writer?.append(chunk.bytes);
    if (!chunk.last) return undefined;
    const { writer } = this;
    const problem = writer === undefined ? undefined : snapshotProblem(writer);
    if (problem !== undefined) {
      this.close();
      this.logger.error(
        'corrupt snapshot',
        'the leader sent a corrupt snapshot, and this node fetches it again. If this goes on, the disk of the leader or ' +
          'the network to it corrupts data',
        { leaderId, ...chunk.id, problem },
      );
      return { type: 'snapshotRefused' };
    }
    writer?.freezeSync();
    this.writer = undefined;
    const raw = log.readSnapshot(chunk.id);
    if (raw === undefined) throw new Error(`the snapshot ${chunk.id.offset}-${chunk.id.epoch} is not there`);
    const { kraftVersion, voters } = readSnapshotHeader(raw);
    raw.close();
    log.truncateToLatestSnapshot();
    return {
      type: 'snapshotInstalled',
      id: chunk.id,
      sizeInBytes: raw.sizeInBytes,
      voters: voters === undefined ? undefined : { offset: sub64(chunk.id.offset, 1), voters, kraftVersion },
    };
  }

  /** Deletes the unfinished snapshot, if there is one. */
  close(): void {
    this.writer?.close();
    this.writer = undefined;
  }
}
