import type { Offset, Timestamp } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { Errors, errorCodeOf } from '../../../common/protocol/errors.ts';
import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import type { VoterSetAtOffset } from '../core/log-summary.ts';
import type { OffsetAndEpoch, SnapshotWriter } from '../raft-client.ts';
import type { RaftEvent } from '../core/ready.ts';
import type { RawSnapshotReader, ReplicatedLog } from '../storage/replicated-log.ts';
import { RecordsSnapshotWriter, snapshotBatches, snapshotProblem } from '../storage/snapshot-file.ts';

const DEFAULT_CLEAN_INTERVAL_MS = 60_000;
/** The check of a snapshot counts for this long after its end, because it may take longer than a fetch can wait. */
const CHECK_VALID_MS = 10_000;

/** The driver, as {@link LocalSnapshots} uses it. */
export interface SnapshottedQuorum {
  isRunning(): boolean;
  /** Exclusive; `undefined` after a start, until the replica learns it. */
  highWatermark(): Offset | undefined;
  /** The voter set that the records below `offset` define. */
  votersBelow(offset: Offset): VoterSetAtOffset;
  dispatch(event: RaftEvent): void;
  fail(error: unknown): void;
}

/**
 * The snapshots that this node writes of its own log, and the removal of old snapshots and of the log that they cover.
 * `SnapshotInstaller` writes the snapshots that come from the leader.
 */
export class LocalSnapshots {
  /** Is called when the latest snapshot is corrupt, so that the owner of the metadata writes a new one. */
  onCorrupt: () => void = () => {};
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly log: ReplicatedLog;
  private readonly quorum: SnapshottedQuorum;
  private readonly cleanIntervalMs: number;
  private timer: Timer | undefined;
  private check: { offset: Offset; isIntact: Promise<boolean>; endMs?: number } | undefined;
  private corruptOffset: Offset | undefined;

  constructor(
    runtime: Runtime,
    logger: Logger,
    log: ReplicatedLog,
    quorum: SnapshottedQuorum,
    cleanIntervalMs = DEFAULT_CLEAN_INTERVAL_MS,
  ) {
    this.runtime = runtime;
    this.logger = logger;
    this.log = log;
    this.quorum = quorum;
    this.cleanIntervalMs = cleanIntervalMs;
  }

  /** See `RaftClient.createSnapshot`. */
  create(id: OffsetAndEpoch, lastContainedLogTimestamp: Timestamp): SnapshotWriter | undefined {
    const highWatermark = this.quorum.highWatermark() ?? 0;
    if (id.offset > highWatermark) {
      throw new RangeError(`a snapshot at ${id.offset} is past the high watermark ${highWatermark}`);
    }
    const latest = this.log.latestSnapshotId();
    const replaces = id.offset === this.corruptOffset && id.offset === latest?.offset;
    if (latest !== undefined && latest.offset >= id.offset && !replaces) return undefined;
    const end = this.log.endOffsetForEpoch(id.epoch);
    if (!replaces && (end.epoch !== id.epoch || end.offset < id.offset)) {
      throw new RangeError(`offset ${id.offset} was not written in epoch ${id.epoch}`);
    }
    const raw = this.log.createSnapshot(id, replaces);
    if (raw === undefined) return undefined;
    const { voters, kraftVersion } = this.quorum.votersBelow(id.offset);
    const header = { lastContainedLogTimestamp, kraftVersion, voters };
    const { clock } = this.runtime;
    return new RecordsSnapshotWriter(
      raw,
      header,
      () => clock.wallMs(),
      () => {
        this.check = this.corruptOffset = undefined;
        this.quorum.dispatch({ type: 'snapshotCreated', id, sizeInBytes: raw.sizeInBytes });
        this.clean();
      },
    );
  }

  /**
   * Resolves with whether the snapshot may be offered to another node. A follower of Apache Kafka gives up its log for
   * the snapshot before it reads it.
   */
  mayOffer(id: OffsetAndEpoch): Promise<boolean> {
    const { clock } = this.runtime;
    const ageMs = clock.monotonicMs() - (this.check?.endMs ?? Number.POSITIVE_INFINITY);
    if (this.check?.offset === id.offset && ageMs < CHECK_VALID_MS) return this.check.isIntact;
    const check = { offset: id.offset, isIntact: this.readWhole(id) };
    this.check = check;
    return check.isIntact.finally(() => Object.assign(check, { endMs: clock.monotonicMs() }));
  }

  private async readWhole(id: OffsetAndEpoch): Promise<boolean> {
    let reader: RawSnapshotReader | undefined;
    try {
      reader = this.log.readSnapshot(id);
      if (reader === undefined) return false;
      for (const _ of snapshotBatches(reader)) await this.runtime.turns.background.pause();
      return true;
    } catch (error) {
      this.logger.error(
        'a metadata snapshot is corrupt: it is not sent to other nodes, and a new one is written',
        {
          ...id,
          problem: String(error),
        },
      );
    } finally {
      reader?.close();
    }
    this.corruptOffset = id.offset;
    this.quorum.dispatch({ type: 'snapshotCorrupt', id });
    if (this.quorum.isRunning()) this.onCorrupt();
    return false;
  }

  /**
   * Reads the log for another node. A start does not check the records that the latest snapshot covers. If they turn
   * out to be corrupt, the log begins at that snapshot from then on, unless it is corrupt too. The result is empty if
   * the log no longer has the records: the other node asks again, and gets the snapshot.
   */
  readForPeer(startOffset: Offset, maxBytes: number): Buffer | Promise<Buffer> {
    const records = this.log.read(startOffset, maxBytes);
    if (Buffer.isBuffer(records)) return records;
    return records.catch((error: unknown) => {
      const code = errorCodeOf(error);
      const latest = this.log.latestSnapshotId();
      if (code === Errors.CORRUPT_MESSAGE && latest !== undefined && startOffset < latest.offset) {
        if (!this.isIntact(latest)) throw error;
        this.logger.warn('old metadata records are corrupt, and are deleted: a snapshot has their content', {
          offset: startOffset,
          snapshotOffset: latest.offset,
        });
        this.clean(() => this.log.deleteBeforeSnapshot(latest));
      } else if (code !== Errors.OFFSET_OUT_OF_RANGE) throw error;
      return Buffer.alloc(0);
    });
  }

  /** Periodically removes the snapshots and records that are past retention, until {@link stopCleaning}. */
  startCleaning(): void {
    this.timer = this.runtime.timers.after(this.cleanIntervalMs, () => {
      this.clean();
      if (this.quorum.isRunning()) this.startCleaning();
    });
  }

  stopCleaning(): void {
    this.timer?.cancel();
  }

  private isIntact(id: OffsetAndEpoch): boolean {
    const reader = this.log.readSnapshot(id);
    try {
      return reader !== undefined && snapshotProblem(reader) === undefined;
    } finally {
      reader?.close();
    }
  }

  private clean(remove = () => this.log.maybeClean()): void {
    if (!this.quorum.isRunning()) return;
    try {
      if (!remove()) return;
    } catch (error) {
      this.quorum.fail(error);
      return;
    }
    this.quorum.dispatch({ type: 'logStartAdvanced', startOffset: this.log.startOffset });
  }
}
