import type { Offset } from '../../../common/base/int64.ts';
import { InvariantError } from '../../../common/base/assert.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { PLEASE_REPORT } from '../../../common/base/please-report.ts';
import { appendCopied, copyRestNow, startCopyAt } from '../../log/directories/log-copying.ts';
import type { LogManager } from '../../log/directories/log-manager.ts';
import { runInTurns } from '../../log/segment/read-steps.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { nextTurn, Sleepers } from '../../../common/runtime/waits.ts';
import type { Partition } from '../partition/partition.ts';

export interface ReplicaAlterLogDirsOptions {
  readonly logManager: LogManager;
  /** `replica.alter.log.dirs.io.max.bytes.per.second`, of all moves together. */
  readonly bytesPerSecond: () => number;
  /** Called after a move, with the partition's new log. */
  readonly onMoved: (partition: Partition, log: UnifiedLog) => void;
}

/** A replica on its way to another log directory. */
interface Move {
  readonly partition: Partition;
  readonly current: UnifiedLog;
  readonly future: UnifiedLog;
  isEnded: boolean;
  /** The copy ended below the log's removals when the move began, so it may be of a log that was replaced since. */
  isSuspect: boolean;
  /** The last copy reached the log end, so the remaining records are few and still in memory. */
  isClose: boolean;
  /** All but the last records of the copy are on disk. */
  isFlushed: boolean;
  /** When the swap was first tried. Monotonic clock, ms. */
  firstTryMs?: number;
}

/** Bytes that are copied in one go. A larger batch is copied whole. */
const CHUNK_BYTES = 1024 * 1024;
/** The delay before retrying a move that ran out of space or failed to read, in ms. */
const RETRY_MS = 1_000;
/**
 * How long a move away from a slow disk waits for a moment without pending appends, in ms. After that the event loop
 * waits for that disk once, because a busy partition could otherwise never leave it.
 */
const QUIET_WAIT_MS = 30_000;

/**
 * Moves replicas between the log directories of this broker, while they are written and read (KIP-113).
 *
 * ```text
 *            ┌─────────────── more to copy ──────────────┐
 *            ▼                                           │
 *   align: what the current log no longer has is cut ─► copy ─► all copied, flushed ─► the rest, in one turn ─► swap
 * ```
 *
 * The swap waits for no lock: appends to the current log, the copy of the last of them and the swap happen in one turn
 * of the event loop. A move goes on after a restart, for as long as there is a `-future` directory.
 */
export class ReplicaAlterLogDirsManager {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: ReplicaAlterLogDirsOptions;
  private readonly moves = new Map<Partition, Move>();
  private readonly pauses: Sleepers;
  /** The time until which the throttle delays the next copy. Monotonic clock, ms. */
  private paidUntilMs = 0;

  constructor(runtime: Runtime, logger: Logger, options: ReplicaAlterLogDirsOptions) {
    this.runtime = runtime;
    this.pauses = new Sleepers(runtime.timers);
    this.logger = logger;
    this.options = options;
  }

  get size(): number {
    return this.moves.size;
  }

  /**
   * Starts moving the replica to `logDir`, or cancels a move away from `logDir`. Throws LOG_DIR_NOT_FOUND,
   * KAFKA_STORAGE_ERROR, INVALID_TOPIC_EXCEPTION.
   */
  alter(partition: Partition, logDir: string): void {
    const { topicPartition } = partition;
    const { futures } = this.options.logManager;
    futures.checkDestination(topicPartition, logDir);
    const current = partition.anyLog();
    const future = futures.get(topicPartition);
    if (future !== undefined && future.logDirectory !== logDir) this.cancel(partition);
    if (current.logDirectory === logDir) return;
    this.begin(partition, futures.get(topicPartition) ?? futures.create(current, logDir));
  }

  /** Goes on with a move that an earlier process had begun. */
  resume(partition: Partition): void {
    const future = this.options.logManager.futures.get(partition.topicPartition);
    if (future === undefined) return;
    const isOfTopic = future.topicId === partition.topicId;
    if (isOfTopic && future.logDirectory !== partition.log?.logDirectory) this.begin(partition, future);
    else this.cancel(partition);
  }

  private begin(partition: Partition, future: UnifiedLog): void {
    const current = partition.log;
    if (current === undefined || partition.awaitsRepair || this.moves.has(partition)) return;
    const isSuspect = future.logEndOffset < current.removals.endOffset;
    const move = { partition, current, future, isSuspect, isEnded: false, isClose: false, isFlushed: false };
    this.moves.set(partition, move);
    this.logger.info('a replica moves to another log directory', fieldsOf(move));
    void this.run(move);
  }

  /** Stops the move of `partition`, if there is one, and keeps the future log. */
  end(partition: Partition): void {
    const move = this.moves.get(partition);
    if (move === undefined) return;
    move.isEnded = true;
    this.moves.delete(partition);
  }

  /** Stops the move of `partition` and deletes the future log. */
  cancel(partition: Partition): void {
    this.end(partition);
    this.options.logManager.asyncDelete(partition.topicPartition, { isFuture: true });
  }

  /** Stops the moves from and to `logDir`. A move from `logDir` may resume after a restart. */
  onLogDirFailure(logDir: string): void {
    for (const { partition, current, future } of [...this.moves.values()]) {
      if (future.logDirectory === logDir) this.cancel(partition);
      else if (current.logDirectory === logDir) this.end(partition);
    }
  }

  /** Resets the throttle, because its delay was computed at the old rate. */
  onConfigChanged(): void {
    this.paidUntilMs = 0;
    this.pauses.wakeAll();
  }

  shutdown(): void {
    for (const partition of [...this.moves.keys()]) this.end(partition);
    this.pauses.wakeAll();
  }

  private async run(move: Move): Promise<void> {
    while (!move.isEnded) {
      try {
        if (await this.step(move)) return;
        await nextTurn(this.runtime.timers);
      } catch (error) {
        if (move.isEnded || move.current.isOffline || move.future.isOffline) break;
        const fields = { ...fieldsOf(move), error: String(error) };
        if (error instanceof InvariantError) {
          this.logger.error(
            `a move to another log directory is cancelled by an internal error: ${PLEASE_REPORT}`,
            fields,
          );
          this.cancel(move.partition);
          return;
        }
        this.logger.error('a replica cannot be copied to another log directory and is tried again', fields);
        await this.pauses.sleep(RETRY_MS);
      }
    }
    // If the move has ended, its partition may have a new one.
    if (!move.isEnded) this.end(move.partition);
  }

  /** Runs one step of a move. Returns whether the move is done. */
  private async step(move: Move): Promise<boolean> {
    const { current, future } = move;
    // An earlier step may have left a write pending.
    await future.settled();
    if (future.isShortOfSpace) {
      await this.pauses.sleep(RETRY_MS);
      return false;
    }
    if (move.isSuspect || isOutdated(move)) {
      await beginAnew(move);
      return false;
    }
    const cut = align(current, future);
    if (cut !== undefined) {
      await runInTurns(future.truncationSteps(cut, () => !move.isEnded));
      return false;
    }
    if (future.logEndOffset < current.localLogStartOffset) {
      await this.skipRemotePart(move);
      return false;
    }
    if (future.logEndOffset < current.logEndOffset && !move.isClose) {
      await this.copy(move);
      return false;
    }
    if (!move.isFlushed) {
      await future.flush();
      move.isFlushed = true;
      return false;
    }
    // If this attempt does not finish the move, the next step must read from the files again.
    move.isClose = false;
    if (future.disk.isDiskSlow) {
      // The swap would make the event loop wait for the new disk.
      await this.pauses.sleep(RETRY_MS);
      return false;
    }
    return this.finish(move);
  }

  /** Lets the copy of a tiered log begin at its local start, with the epochs and the producers of that offset. */
  private async skipRemotePart(move: Move): Promise<void> {
    const { current, future } = move;
    const state = await current.remotePart!.stateAtLocalStart();
    move.isClose = false;
    if (!move.isEnded)
      await future.remotePart!.startAfter(state, current.logStartOffset, () => !move.isEnded);
  }

  private async copy(move: Move): Promise<void> {
    const { current, future } = move;
    const maxBytes = Math.min(CHUNK_BYTES, this.options.bytesPerSecond());
    const { logEndOffset } = current;
    const { slices } = current.read(future.logEndOffset, maxBytes, 'logEnd', true);
    const parts = await Promise.all(slices.map(slice => slice.load({ kind: 'copy', name: 'move' })));
    // The current log may have been truncated meanwhile. The copy is truncated to match before it is used.
    if (move.isEnded) return;
    const bytes = await appendCopied(current, future, parts);
    move.isClose = future.logEndOffset >= logEndOffset;
    await this.pay(bytes);
  }

  /**
   * Copies the remaining records, if they are in memory, and swaps the logs in the same turn. Returns whether it did.
   */
  private finish(move: Move): boolean {
    const { partition, current, future } = move;
    if (partition.log !== current || current.isOffline) return false;
    const nowMs = this.runtime.clock.monotonicMs();
    move.firstTryMs ??= nowMs;
    current.writes.finishAppends(nowMs - move.firstTryMs >= QUIET_WAIT_MS);
    if (align(current, future) !== undefined || future.logEndOffset < current.localLogStartOffset)
      return false;
    if (!copyRestNow(current, future)) return false;
    const fields = fieldsOf(move);
    this.options.logManager.futures.promote(current, future, log => {
      this.end(partition);
      partition.replaceLog(log);
      this.logger.info('a replica has moved to another log directory', fields);
      this.options.onMoved(partition, log);
    });
    return true;
  }

  /** Waits for as long as `bytes` take at the rate that is set. */
  private async pay(bytes: number): Promise<void> {
    const rate = this.options.bytesPerSecond();
    if (rate >= Number.MAX_SAFE_INTEGER) return;
    const nowMs = this.runtime.clock.monotonicMs();
    this.paidUntilMs = Math.max(this.paidUntilMs, nowMs) + (bytes * 1_000) / Math.max(1, rate);
    await this.pauses.sleep(Math.min(this.paidUntilMs - nowMs, 0x7fff_ffff));
  }
}

/**
 * Whether the copy was begun before the last compaction of the log, as after a failure of its log directory. The copy
 * may then have records whose tombstones or markers are gone (R14).
 */
function isOutdated({ current, future }: Move): boolean {
  const { removals } = future;
  return (
    removals.endOffset < current.removals.endOffset ||
    removals.cleanOffset !== (current.cleanerCheckpoint ?? 0)
  );
}

/** Empties the copy, and records how far the log is compacted now. */
async function beginAnew(move: Move): Promise<void> {
  const { current, future } = move;
  move.isSuspect = false;
  move.isClose = false;
  move.isFlushed = false;
  if (future.logEndOffset > future.logStartOffset) startCopyAt(current, future, current.logStartOffset);
  await future.removals.store(current.removals.endOffset, current.cleanerCheckpoint ?? 0);
}

/**
 * Empties `future` if `current` has deleted or truncated all its records since they were copied. If only its end must
 * go, returns the offset to truncate it to.
 */
function align(current: UnifiedLog, future: UnifiedLog): Offset | undefined {
  const cut = divergence(current, future);
  if (cut === 'all') startCopyAt(current, future, current.logStartOffset);
  else if (cut !== undefined) return cut;
  // `current` has no epochs below its start, so records that end there cannot be compared (R1).
  const start = current.logStartOffset;
  if (future.logEndOffset <= start && future.logStartOffset < start) startCopyAt(current, future, start);
  return undefined;
}

/** Leader epochs locate the divergence, as between replicas. */
function divergence(current: UnifiedLog, future: UnifiedLog): Offset | 'all' | undefined {
  const epoch = future.latestEpoch;
  if (epoch === undefined) return future.logEndOffset > current.logEndOffset ? 'all' : undefined;
  const end = current.endOffsetForEpoch(epoch);
  if (end === undefined) return 'all';
  const own = future.endOffsetForEpoch(end.leaderEpoch)?.offset ?? future.logStartOffset;
  const offset = own < end.offset ? own : end.offset;
  if (end.leaderEpoch === epoch && offset >= future.logEndOffset) return undefined;
  return offset < future.logStartOffset ? 'all' : offset;
}

function fieldsOf({ partition, current, future }: Move) {
  return { partition: partition.name, from: current.logDirectory, to: future.logDirectory };
}
