import type { DiskFile } from '../../../common/runtime/runtime.ts';
import type { Damage } from '../damage/log-damage.ts';
import { isNoRoom } from '../disk/log-dir-space.ts';
import type { LogEnvironment } from '../log-environment.ts';
import { DELETED_SUFFIX } from '../log-file-names.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import { runInTurns } from '../segment/read-steps.ts';
import type { UnifiedLog } from '../unified-log.ts';
import { RepairRefusedError } from './copy-source.ts';
import { readBytes } from './local-bytes.ts';
import { mendsAll, PATCH_BYTES_MAX, type Patch } from './patch.ts';
import { setAside } from './set-aside.ts';
import { TransactionRebuild } from './transaction-rebuild.ts';

/** After a crash, a start removes an unfinished copy because of its last suffix. So does Apache Kafka. */
const COPY_SUFFIX = `.repair${DELETED_SUFFIX}`;
const CHUNK_BYTES = 1024 * 1024;
/** An index entry has 32 bits for a position. */
const SEGMENT_BYTES_MAX = 0x7fff_ffff;

/**
 * Puts patches into one segment. The .log is never changed in place, so a crash leaves the old bytes or the repaired
 * ones, and a socket keeps the pages that it holds:
 *
 *     1 the segment is closed, if it is the active one, and fsynced; so are the log start offset and the recovery point
 *     2 the damaged bytes are set aside, and fsynced
 *     3 a copy of the .log with the patches is written, and fsynced
 *     4 the checkpoints of compaction and the transactions are put right, if they need it
 *     5 the indexes are removed, and the copy is renamed over the .log
 */
export class SegmentRepair {
  private readonly environment: LogEnvironment;
  private readonly log: UnifiedLog;
  private readonly segment: LogSegment;
  private readonly life: number;
  private readonly isWanted: () => boolean;
  private patches: readonly Patch[] = [];

  /** Create it before looking for patches: they are valid only while the log stays as it is now. */
  constructor(environment: LogEnvironment, log: UnifiedLog, segment: LogSegment, isWanted: () => boolean) {
    this.environment = environment;
    this.log = log;
    this.segment = segment;
    this.life = log.life;
    this.isWanted = isWanted;
  }

  /** Whether the log was truncated or closed, the segment is gone, or the repair is not wanted any more. */
  get isOver(): boolean {
    const { log } = this;
    return (
      log.life !== this.life || log.life < 0 || log.isOffline || this.segment.deleted || !this.isWanted()
    );
  }

  private readonly check = (): void => {
    if (this.isOver || this.patches.some(({ damage }) => !this.segment.damage.includes(damage)))
      throw new RepairRefusedError('the log or its damage has changed meanwhile');
  };

  /** Gives the event loop a turn if it needs one. Rejects if the repair {@link isOver}. */
  readonly pause = async (): Promise<void> => {
    await this.environment.runtime.turns.background.pause();
    this.check();
  };

  /**
   * `patches` are in the order of their positions. `onReplaced` gets the files with their damaged bytes. Resolves with
   * the new segment. Rejects with `RepairRefusedError`, or with KAFKA_STORAGE_ERROR if the disk has failed.
   */
  async apply(
    patches: readonly Patch[],
    onReplaced: (setAside: readonly (string | undefined)[]) => void,
  ): Promise<LogSegment> {
    const { log, segment } = this;
    const { disk } = this.environment;
    const path = segment.log.path + COPY_SUFFIX;
    const isFromStart = patches.some(({ damage }) => damage.foundBy === 'start');
    // The transaction index may have been lost or rebuilt without the missing batches.
    const wasMissing = patches.some(
      patch => patch.damage.kind === 'missing' && patch.source !== undefined && mendsAll(patch),
    );
    this.patches = patches;
    let repaired: LogSegment;
    try {
      await this.prepare(patches);
      const files: (string | undefined)[] = [];
      for (const patch of patches) files.push(await this.setAside(patch));
      const size = await this.writeCopy(path, patches);
      const recleaned = patches.find(patch => patch.isCompactedOtherwise)?.damage.firstOffset;
      // Such a patch may lack tombstones or markers that a follower has not fetched yet.
      const removedEnd = patches.findLast(patch => patch.isCompactedOtherwise)?.endOffset;
      if (recleaned !== undefined) await log.compactAgainFrom(recleaned);
      if (removedEnd !== undefined) await log.removals.announce(removedEnd);
      this.check();
      if (isFromStart || wasMissing)
        await new TransactionRebuild(this.environment, log, patches, this.check).run(isFromStart);
      this.check();
      if (recleaned !== undefined && log.cleanerCheckpoint! > recleaned)
        throw new RepairRefusedError('the log was compacted meanwhile');
      repaired = log.replaceLogFile(segment, path, size);
      if (removedEnd !== undefined) log.removals.onRemoved(removedEnd);
      repaired.damage = damageLeft(segment, patches, repaired);
      if (repaired.damage.length > 0) repaired.noteUndecided(segment.undecidedOffset);
      onReplaced(files);
      log.damage.refresh();
    } catch (error) {
      // A file that has gone with its segment or log is no failure of the disk.
      const failure = this.isOver ? error : this.failureOf(error);
      if (log.life >= 0 && !log.isOffline) await disk.removeTree(path).catch(each => log.storageError(each));
      throw failure;
    }
    await this.verify(repaired);
    return repaired;
  }

  private failureOf(error: unknown): unknown {
    return isNoRoom(error) ? new RepairRefusedError('the disk is full') : this.log.storageError(error);
  }

  private async prepare(patches: readonly Patch[]): Promise<void> {
    const { log, segment } = this;
    const { usableBytes } = await this.environment.disk.space(log.logDirectory);
    this.check();
    const size = patches.reduce((sum, { records }) => sum + records.length, segment.stagedBytes);
    // The other partitions need room too.
    if (log.isShortOfSpace || usableBytes < 2 * size)
      throw new RepairRefusedError(`the repair needs ${2 * size} free bytes in ${log.logDirectory}`);
    if (segment === log.segments.active) {
      if (log.stagedEndOffset === segment.baseOffset)
        throw new RepairRefusedError('the segment has no record yet');
      log.roll();
    }
    const end = log.segments.endOf(segment, log.stagedEndOffset);
    await log.flush(end);
    this.check();
    // A patch ignores the records below the log start. After a crash they must be neither asked for nor replayed.
    if (log.logStartOffset > log.segments.first!.baseOffset)
      await Promise.all([
        log.persistLogStartOffset(),
        this.environment.writeRecoveryPoints?.(log.logDirectory),
      ]);
    this.check();
    if (segment.writtenBytes < segment.stagedBytes)
      throw new RepairRefusedError('the segment is still being written');
  }

  private async setAside({ damage, endPosition }: Patch): Promise<string | undefined> {
    const { log, segment } = this;
    const { position, firstOffset } = damage;
    if (position === endPosition) return undefined;
    const bytes = await readBytes(log, segment, position, Math.min(endPosition, position + PATCH_BYTES_MAX));
    this.check();
    const path = await setAside(this.environment.disk, log.directory, firstOffset, bytes);
    this.check();
    return path;
  }

  /** Returns the size of the copy. */
  private async writeCopy(path: string, patches: readonly Patch[]): Promise<number> {
    const copy = await this.environment.disk.open(path, 'write');
    try {
      let size = 0;
      let position = 0;
      for (const { damage, endPosition, records } of patches) {
        size = await this.copyBytes(copy, size, position, damage.position);
        if (records.length > 0) await copy.write([records], size);
        size += records.length;
        position = endPosition;
      }
      size = await this.copyBytes(copy, size, position, this.segment.writtenBytes);
      if (size > SEGMENT_BYTES_MAX) throw new RepairRefusedError('the repaired segment would be too large');
      await copy.sync();
      return size;
    } finally {
      await copy.close();
    }
  }

  /** Appends the bytes [`from`, `to`) of the .log to a copy of `size` bytes. Returns its new size. */
  private async copyBytes(copy: DiskFile, size: number, from: number, to: number): Promise<number> {
    const { log, segment } = this;
    for (let position = from; position < to; position += CHUNK_BYTES) {
      const end = Math.min(to, position + CHUNK_BYTES);
      await this.pause();
      const bytes = await readBytes(log, segment, position, end);
      this.check();
      // A read that is wrong once would damage a sound batch for good.
      if (!bytes.equals(await readBytes(log, segment, position, end)))
        throw new RepairRefusedError(`two reads of ${segment.log.path} at position ${position} differ`);
      await copy.write([bytes], size + position - from);
    }
    return size + to - from;
  }

  /** Makes the rename durable, builds the indexes, and reads the new file from the disk. */
  private async verify(repaired: LogSegment): Promise<void> {
    const { log } = this;
    const { life } = log;
    try {
      // Start it before a reader needs the indexes and builds them on the event loop.
      const indexing = Promise.resolve(runInTurns(repaired.indexes.prepareSteps(), 0));
      await Promise.all([
        log.damage.check(repaired, 'repair', async () => this.isWanted()),
        this.environment.disk.syncDirectory(log.directory),
        indexing.then(() => (repaired.deleted ? undefined : repaired.flush())),
      ]);
    } catch (error) {
      if (log.life === life && !repaired.deleted) throw log.storageError(error);
    }
  }
}

/** The damage of `old` that the patches leave, at its positions in `repaired`. */
function damageLeft(old: LogSegment, patches: readonly Patch[], repaired: LogSegment): Damage[] {
  let shift = 0;
  return old.damage.flatMap(damage => {
    const patch = patches.find(each => each.damage === damage);
    const position = patch?.endPosition ?? damage.position;
    shift += (patch?.records.length ?? 0) - (position - damage.position);
    if (patch !== undefined && mendsAll(patch)) return [];
    const place = { position: position + shift, endPosition: damage.endPosition + shift };
    return [{ ...damage, ...place, segment: repaired, firstOffset: patch?.endOffset ?? damage.firstOffset }];
  });
}
