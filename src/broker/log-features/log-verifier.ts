import { add64, type LeaderEpoch, max64, min64, type Offset } from '../../common/base/int64.ts';
import { Verdict } from '../../common/protocol/messages/01-fetch.ts';
import { storedBatchesOf } from '../../common/record/stored-batch.ts';
import { sameFile } from '../log/disk/same-file.ts';
import type { LogSegment } from '../log/segment/log-segment.ts';
import type { UnifiedLog } from '../log/unified-log.ts';
import { remoteOf } from './tier/log-tier.ts';
import type { DamageWatch } from './damage/damage-watch.ts';
import { type CheckPace, checkerOf } from './damage/log-checker.ts';

const BYTES_PER_MS = (256 * 1024 * 1024) / 1_000;
/** The check goes on while a disk is slow, because another disk may be waiting for space. */
const SLOW_BYTES_PER_MS = BYTES_PER_MS / 16;
/** A segment that fails this many checks in a row counts as missing. */
const TRIES_MAX = 3;
const QUOTA_WAIT_MS = 100;
const REMOTE_BYTES = 4 * 1024 * 1024;

/** The records of a `RemovedReplica` on another broker. */
export interface Claim {
  readonly start: Offset;
  readonly end: Offset;
  readonly epoch: LeaderEpoch;
  /** A check that began longer ago than this shows nothing. */
  readonly ageMs: number;
}

interface Check {
  readonly from: Offset;
  /** Monotonic clock. Infinite while the check is queued. */
  startedMs: number;
  isDone: boolean;
  /** The end of the last segment that could not be read. */
  unreadEnd: Offset;
  /** The end of the last gap between two batches. */
  gapEnd: Offset;
}

/**
 * Tells whether a log has the records of a removed replica. For that it reads its local segments, and the rest of those
 * records from the tier. It reads one log at a time on each disk.
 */
export class LogVerifier {
  private readonly watch: DamageWatch;
  private readonly checks = new WeakMap<UnifiedLog, Check>();
  /** By log directory. */
  private readonly queues = new Map<string, Promise<void>>();

  constructor(watch: DamageWatch) {
    this.watch = watch;
  }

  /** Returns a {@link Verdict}, and starts the check that a pending one needs. */
  verdictOf(log: UnifiedLog, { start, end, epoch, ageMs }: Claim): number {
    log.cutter.forgetRemovedSegments();
    const { logStartOffset, localLogStartOffset } = log;
    const { manifest, leaderEpochCache, environment } = log.local;
    if (log.logEndOffset < end) return Verdict.LACKING;
    const [from, localFrom] = [max64(start, logStartOffset), max64(start, localLogStartOffset)];
    const hasDiverged = epoch >= 0 && end > from && leaderEpochCache.epochForOffset(add64(end, -1)) !== epoch;
    const isShort = logStartOffset > max64(start, manifest.kept.deletedBelow);
    const isCorrupt = log.damage.all.some(({ endOffset }) => endOffset > localFrom);
    if (hasDiverged || isShort || isCorrupt || manifest.lostUpTo > from) return Verdict.LACKING;
    if (from < localFrom) {
      const remote = remoteOf(log);
      if (remote?.isLoaded !== true) return Verdict.PENDING;
      if (!remote.isCopied(from, localFrom)) return Verdict.LACKING;
      if (!remote.isConfirmed(from, localFrom)) return Verdict.PENDING;
    }
    let check = this.checks.get(log);
    const nowMs = environment.runtime.clock.monotonicMs();
    if (check === undefined || (check.isDone && (nowMs - check.startedMs > ageMs || check.from > from)))
      check = this.enqueue(log, min64(from, localLogStartOffset));
    if (!check.isDone || log.damage.suspected.length > 0) return Verdict.PENDING;
    if (check.unreadEnd > from) return Verdict.LACKING;
    return check.gapEnd > from || manifest.hasGaps ? Verdict.WITH_GAPS : Verdict.WHOLE;
  }

  private enqueue(log: UnifiedLog, from: Offset): Check {
    const check: Check = { from, startedMs: Infinity, isDone: false, unreadEnd: 0, gapEnd: 0 };
    this.checks.set(log, check);
    const done = Promise.resolve(this.queues.get(log.logDirectory))
      .then(() => this.run(log, check))
      .catch(error => {
        log.local.environment.logger.error('a log could not be checked', { log: log.directory, error });
        Object.assign(check, { unreadEnd: log.logEndOffset, isDone: true });
      });
    this.queues.set(log.logDirectory, done);
    return check;
  }

  private async run(log: UnifiedLog, check: Check): Promise<void> {
    const { watch } = this;
    const { segments, logEndOffset, local } = log;
    const isOver = (): boolean => watch.isStopped || log.life < 0 || log.isOffline;
    check.startedMs = local.environment.runtime.clock.monotonicMs();
    let readEnd: Offset = 0;
    const pace: CheckPace = async (bytes, offset, gapEnd = 0) => {
      check.gapEnd = max64(check.gapEnd, gapEnd);
      readEnd = offset;
      const rate = local.dir.lane.isSlow ? SLOW_BYTES_PER_MS : BYTES_PER_MS;
      if (!isOver()) await watch.sleepers.sleep(Math.ceil(bytes / rate));
      return !isOver();
    };
    for (let offset = check.from, tries = 1; offset < logEndOffset && !isOver(); tries++) {
      offset = max64(offset, log.logStartOffset);
      const segment = segments.floor(offset);
      let end: Offset | undefined = log.localLogStartOffset;
      let isRead: boolean;
      if (segment === undefined) {
        while (remoteOf(log)?.mayRead === false && !isOver()) await watch.sleepers.sleep(QUOTA_WAIT_MS);
        isRead = await readRemote(log, offset, pace);
        if (isRead) end = readEnd;
      } else {
        end = segments.higher(segment.baseOffset)?.baseOffset;
        isRead =
          (await checkerOf(log).check(segment, 'scrub', pace)) !== undefined && (await hasFile(log, segment));
      }
      if (!isRead && tries < TRIES_MAX) continue;
      offset = end ?? logEndOffset;
      tries = 0;
      if (!isRead) check.unreadEnd = offset;
      else if (end !== undefined && readEnd < end) check.gapEnd = end;
    }
    check.isDone = !isOver();
  }
}

/** Reads the batches at `startOffset` from the tier, which checks them. Resolves with whether that has worked. */
async function readRemote(log: UnifiedLog, startOffset: Offset, pace: CheckPace): Promise<boolean> {
  const { logEndOffset: maxOffset } = log;
  const request = {
    startOffset,
    maxOffset,
    maxBytes: REMOTE_BYTES,
    minOneMessage: true,
    onlyCommitted: false,
  };
  const data = await remoteOf(log)
    ?.read(request)
    .catch(() => undefined);
  let end = startOffset;
  let gapEnd: Offset | undefined;
  for (const slice of data?.slices ?? []) {
    for (const batch of storedBatchesOf(await slice.load())) {
      if (batch.baseOffset > end) gapEnd = batch.baseOffset;
      end = batch.nextOffset;
    }
    slice.release();
  }
  return (await pace(data?.sizeInBytes ?? 0, end, gapEnd)) && end > startOffset;
}

/** An open file can still be read after another program has removed or replaced it. */
async function hasFile({ local }: UnifiedLog, { log: file, writtenBytes }: LogSegment): Promise<boolean> {
  if (writtenBytes === 0) return true;
  try {
    const { identity } = file;
    await sameFile(await local.environment.disk.open(file.path, 'read'), identity).close();
    return true;
  } catch {
    return false;
  }
}
