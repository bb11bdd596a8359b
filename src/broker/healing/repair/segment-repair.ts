import type { DiskFile } from '../../../common/runtime/runtime.ts';
import { checkerOf } from '../corruption/log-checker.ts';
import { DELETED_SUFFIX } from '../../log/format/log-file-names.ts';
import type { LogSegment, Corruption } from '../../log/segment/log-segment.ts';
import { runInTurns } from '../../log/segment/read-steps.ts';
import { UnfitSourceError, RepairRefusedError } from './repair-source.ts';
import { readBytes } from './local-bytes.ts';
import { acceptLoss, moveLostEnd } from './lost-end.ts';
import { type Patch, writePatch } from './patch.ts';
import { type RepairAttempt, THIS_BROKER } from './repair-attempt.ts';
import { TransactionRebuild } from './transaction-rebuild.ts';

/** After a crash, startup removes an unfinished copy because of its last suffix. So does Apache Kafka. */
const COPY_SUFFIX = `.repair${DELETED_SUFFIX}`;
const CHUNK_BYTES = 1024 * 1024;
/** An index entry has 32 bits for a position. */
const SEGMENT_BYTES_MAX = 0x7fff_ffff;
const CORRUPT_AGAIN = 'the repaired records were corrupted again at once: replace the disk';

/**
 * Repairs the corrupt ranges of one segment. The .log is never changed in place, so a crash leaves the old bytes or the
 * repaired ones, and a socket keeps the pages that it holds:
 *
 *     1 the patches are written to their places in a new file
 *     2 the segment is closed, if it is the active one, and fsynced; so are the log start offset and the recovery point
 *     3 the sound bytes are copied around the patches, and the file is fsynced
 *     4 the transactions are put right, if they need it, and the corrupt bytes are set aside
 *     5 the indexes are removed, and the new file is renamed over the .log
 */
export class SegmentRepair {
  private readonly attempt: RepairAttempt;
  private readonly segment: LogSegment;
  private readonly patches: Patch[] = [];

  constructor(attempt: RepairAttempt, segment: LogSegment) {
    this.attempt = attempt;
    this.segment = segment;
  }

  private readonly check = (): void => {
    const { segment, patches } = this;
    this.attempt.check(
      !segment.deleted && patches.every(({ corruption }) => segment.corruption.includes(corruption)),
    );
    // A patch crosses no gap. A partial one could put the true batch in front of the moved one, where both look sound.
    if (segment.movedRange !== undefined)
      throw new UnfitSourceError(
        'a batch has moved within a gap, which only a new copy of the whole log repairs',
      );
  };

  /**
   * Resolves with a new, empty segment if the rest of a lost end belongs there. Rejects with
   * `RepairRefusedError`, `KafkaError` or `DiskError`.
   */
  async run(): Promise<LogSegment | undefined> {
    const { attempt, segment, patches } = this;
    const { log, environment, life } = attempt;
    const path = segment.log.path + COPY_SUFFIX;
    this.check();
    const file = await environment.disk.open(path, 'write');
    try {
      let shift = 0;
      for (const corruption of segment.corruption) {
        const patch = await writePatch(attempt, corruption, file, corruption.position + shift);
        if (patch === undefined) continue;
        patches.push(patch);
        shift = shiftBehind(patch);
      }
      if (patches.length > 0) return await this.apply(file, shift);
      return await acceptLoss(attempt, segment, new TransactionRebuild(log, patches, file, this.check));
    } catch (error) {
      // A file that has gone with its segment is no failure of the disk.
      attempt.check(!segment.deleted || attempt.life !== life);
      throw error;
    } finally {
      await file.close();
      if (log.life >= 0 && !log.isOffline) await environment.disk.removeTree(path);
    }
  }

  private async apply(file: DiskFile, shift: number): Promise<LogSegment | undefined> {
    const { attempt, segment, patches } = this;
    const { log } = attempt;
    await this.prepare();
    const size = segment.writtenBytes + shift;
    if (size > SEGMENT_BYTES_MAX) throw new RepairRefusedError('the repaired segment would be too large');
    await this.copyBytes(file, 0, patches[0]!.corruption.position, 0);
    for (const [slot, patch] of patches.entries()) {
      const end = patches[slot + 1]?.corruption.position ?? segment.writtenBytes;
      await this.copyBytes(file, patch.endPosition, end, shiftBehind(patch));
    }
    await file.truncate(size);
    await file.sync();
    const { isFull, endOffset } = patches.at(-1)!;
    const isFromStart = patches.some(({ corruption }) => corruption.foundBy === 'start');
    const rebuild = new TransactionRebuild(log, patches, file, this.check);
    if (isFromStart || isFull || patches.some(mayAddBatches))
      await rebuild.run(segment, isFromStart && !isFull);
    const files: (string | undefined)[] = [];
    for (const { corruption } of patches) files.push(await attempt.setAside(corruption));
    this.check();
    const repaired = log.dir.onDisk(() => log.repairs.replaceLogFile(segment, file.path, size));
    attempt.life = log.life;
    repaired.corruption = corruptionLeft(segment, patches, repaired);
    if (repaired.corruption.length > 0) repaired.noteUndecided(segment.undecidedOffset);
    for (const [slot, { corruption, sources, endOffset }] of patches.entries())
      if (sources.size > 0 || files[slot] !== undefined || !isFull)
        attempt.report(log, { ...corruption, endOffset }, sources, files[slot]);
    checkerOf(log).refresh();
    await this.verify(repaired);
    const rest = repaired.corruption.at(-1);
    if (!isFull || rest?.firstOffset !== endOffset) return undefined;
    // Without a snapshot, each further segment would be replayed from this one on.
    log.producerState.snapshots.add(endOffset, rebuild.state.snapshotContent());
    if (isFromStart) repaired.corruption = repaired.corruption.with(-1, { ...rest, foundBy: 'start' });
    return moveLostEnd(log, repaired, endOffset);
  }

  private async prepare(): Promise<void> {
    const { segment } = this;
    const { log, environment } = this.attempt;
    const { usableBytes } = await environment.disk.space(log.logDirectory);
    this.check();
    // The other partitions need room too.
    const neededBytes = 2 * segment.stagedBytes;
    if (this.attempt.lacksRoom) throw new RepairRefusedError('the disk is full');
    if (usableBytes < neededBytes)
      throw new RepairRefusedError(`the repair needs ${neededBytes} free bytes in ${log.logDirectory}`);
    if (segment === log.segments.active) {
      if (log.stagedEndOffset === segment.baseOffset)
        throw new RepairRefusedError('the segment has no record yet');
      log.roll();
    }
    await log.flush(log.segments.endOf(segment, log.stagedEndOffset));
    if (!(await log.manifest.write())) throw new RepairRefusedError('the disk is full');
    this.check();
    // A patch ignores the records below the log start. After a crash they must be neither asked for nor replayed.
    if (log.logStartOffset > log.segments.first!.baseOffset) {
      await log.start.persistLogStartOffset();
      if ((await environment.writeRecoveryPoints?.(log.logDirectory)) === false)
        throw new RepairRefusedError('the disk is full');
    }
    this.check();
    if (segment.writtenBytes < segment.stagedBytes)
      throw new RepairRefusedError('the segment is still being written');
  }

  /** Copies the bytes [`from`, `to`) of the .log to `file`, where they lie `shift` bytes later. */
  private async copyBytes(file: DiskFile, from: number, to: number, shift: number): Promise<void> {
    const { attempt, segment } = this;
    for (let position = from; position < to; position += CHUNK_BYTES) {
      const read = async (): Promise<Buffer> => {
        await attempt.pause();
        this.check();
        return readBytes(attempt.log, segment, position, Math.min(to, position + CHUNK_BYTES));
      };
      const bytes = await read();
      // A read that is wrong once would corrupt a sound batch for good.
      if (!bytes.equals(await read()))
        throw new RepairRefusedError(`two reads of ${segment.log.path} at position ${position} differ`);
      await file.write([bytes], position + shift);
    }
  }

  /** Makes the rename durable, builds the indexes, and reads the new file from the disk. */
  private async verify(repaired: LogSegment): Promise<void> {
    const { attempt, patches } = this;
    const { log, environment } = attempt;
    // Start it before a reader needs the indexes and builds them on the event loop.
    const indexing = Promise.resolve(runInTurns(repaired.indexes.prepareSteps(), 0));
    await Promise.all([
      checkerOf(log).check(repaired, 'repair', async () => !attempt.isOver),
      environment.disk.syncDirectory(log.directory),
      indexing.then(() => (repaired.deleted ? undefined : repaired.flush())),
    ]).finally(() => attempt.check(!repaired.deleted));
    for (const corruption of repaired.corruption) {
      if (
        patches.some(
          ({ borders }) => corruption.position < borders.at(-1)! && corruption.endPosition > borders[0]!,
        )
      )
        attempt.refusalsOf(corruption).set(THIS_BROKER, new RepairRefusedError(CORRUPT_AGAIN));
    }
  }
}

/**
 * Whether `patch` may have batches that the segment's transaction index does not know. A corrupt end of a file also
 * stands for the lost segments behind it. Other patches need no replay, which further corruption could prevent.
 */
function mayAddBatches({ corruption, borders, endPosition }: Patch): boolean {
  const bytes = borders.at(-1)! - borders[0]!;
  const mayBeLostEnd =
    corruption.foundBy === 'load' && corruption.endPosition === corruption.segment.writtenBytes;
  return bytes > (corruption.kind === 'missing' || mayBeLostEnd ? 0 : endPosition - corruption.position);
}

/** How much later the bytes behind `patch` lie in the new file than in the old one. */
function shiftBehind({ borders, endPosition }: Patch): number {
  return borders.at(-1)! - endPosition;
}

/** The ranges of `old` that the patches leave, at their positions in `repaired`. */
function corruptionLeft(old: LogSegment, patches: readonly Patch[], repaired: LogSegment): Corruption[] {
  let shift = 0;
  return old.corruption.flatMap(corruption => {
    const patch = patches.find(each => each.corruption === corruption);
    if (patch !== undefined) shift = shiftBehind(patch);
    if (patch?.endOffset === corruption.endOffset) return [];
    const position = patch?.endPosition ?? corruption.position;
    const place = { position: position + shift, endPosition: corruption.endPosition + shift };
    return [
      { ...corruption, ...place, segment: repaired, firstOffset: patch?.endOffset ?? corruption.firstOffset },
    ];
  });
}
