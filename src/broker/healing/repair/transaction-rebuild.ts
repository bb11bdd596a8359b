import type { Offset } from '../../../common/base/int64.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { DiskFile } from '../../../common/runtime/runtime.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import { updateProducerState } from '../../log/producers/log-replay.ts';
import type { ProducerStateManager } from '../../log/producers/producer-state-manager.ts';
import { readBatches } from '../../log/segment/batch-reader.ts';
import type { LogSegment } from '../../log/segment/log-segment.ts';
import { checkedSteps, type ReadSteps, runInTurns, runNow } from '../../log/segment/read-steps.ts';
import { walkSegment } from '../../log/segment/segment-walk.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { RepairRefusedError } from './repair-source.ts';
import { furtherCorruption } from './local-bytes.ts';
import type { Patch } from './patch.ts';

/** The end of the log is replayed on the event loop once it is this short, so that no append comes in between. */
const REPLAY_NOW_BYTES = 1024 * 1024;
const STAGED_RETRY_MS = 5;

/**
 * Replays the log with the patches of one closed segment. A recovery that skips a corrupt batch leaves it out of the
 * producer state, of the later snapshots and of the transaction indexes. All three are put right, also on disk, before
 * the segment is replaced: the corruption, which is the only sign of their fault, outlasts a crash until then.
 */
export class TransactionRebuild {
  private readonly log: UnifiedLog;
  private readonly patches: readonly Patch[];
  /** The file that has the patches. */
  private readonly file: DiskFile;
  /** Throws if the repair is over. */
  private readonly check: () => void;
  /** Set by {@link run}. */
  state!: ProducerStateManager;
  /** Gets the aborted transactions of the segment that is being replayed. */
  private scratch!: Pick<LogSegment, 'indexes'>;
  /** The position up to which that segment is replayed. */
  private position = 0;

  constructor(log: UnifiedLog, patches: readonly Patch[], file: DiskFile, check: () => void) {
    this.log = log;
    this.patches = patches;
    this.file = file;
    this.check = check;
  }

  /** Without `isWhole` only the segment's own index is rebuilt. Rejects with `RepairRefusedError` or a `DiskError`. */
  async run({ baseOffset }: LogSegment, isWhole: boolean): Promise<void> {
    const { log } = this;
    const segments = [...log.segments.all];
    const steps = log.producerState.scratchSteps(log.logStartOffset, baseOffset);
    this.state = await runInTurns(checkedSteps(steps, this.check));
    let segment = segments.findLast(each => each.baseOffset <= this.state.mapEndOffset) ?? segments[0]!;
    for (;;) {
      await this.replay(segment, isWhole);
      const next = await this.finish(segment, baseOffset, isWhole);
      if (next === undefined || (segment.baseOffset >= baseOffset && !isWhole)) break;
      segment = next;
    }
    await log.environment.disk.syncDirectory(log.directory);
  }

  private async replay(segment: LogSegment, isWhole: boolean): Promise<void> {
    this.scratch = { indexes: segment.indexes.scratch() };
    this.position = 0;
    for (const corruption of segment.corruption) {
      await this.replayUpTo(segment, corruption.position);
      this.position = corruption.endPosition;
      const patch = this.patches.find(each => each.corruption === corruption);
      if (patch !== undefined) await this.replayPatch(patch);
      // A range at the end of the replay changes nothing in it.
      const isLast = !isWhole && patch !== undefined && corruption.endPosition === segment.writtenBytes;
      const isLeft = (patch?.endOffset ?? corruption.firstOffset) < corruption.endOffset;
      // The state may already have this batch. A replay without it would take it away.
      if (
        isLeft &&
        !isLast &&
        corruption.foundBy !== 'start' &&
        corruption.endOffset > this.state.mapEndOffset
      )
        throw new RepairRefusedError(
          `the corruption at offset ${corruption.firstOffset} must be repaired first`,
        );
      if (isLeft) segment.noteUndecided(this.state.firstUndecidedOffset);
    }
    await runInTurns(segment.indexes.prepareSteps(), 0);
  }

  private async replayPatch({ borders, corruption, endOffset }: Patch): Promise<void> {
    const from = { position: borders[0]!, offset: corruption.firstOffset };
    const steps = readBatches(this.file, { from, to: borders.at(-1)!, endOffset, take: this.take });
    const { fault } = await runInTurns(checkedSteps(steps, this.check), 0);
    if (fault !== undefined) throw new RepairRefusedError(`${this.file.path} is corrupt: replace the disk`);
  }

  private async replayUpTo(segment: LogSegment, end: number): Promise<void> {
    this.checkSegment(segment);
    await runInTurns(this.stepsUpTo(segment, end), 0);
    this.checkSegment(segment);
  }

  private *stepsUpTo(segment: LogSegment, to: number): ReadSteps<void> {
    const walk = { from: this.position, to, endOffset: undefined, take: this.take, keeps: () => false };
    this.position = (yield* walkSegment(segment, walk)).position;
    if (this.position < to) throw furtherCorruption(this.log, segment, this.position);
  }

  private checkSegment(segment: LogSegment): void {
    this.check();
    if (segment.deleted) throw new RepairRefusedError('this log was compacted or shortened meanwhile');
  }

  private readonly take = (batch: RecordBatch): boolean => {
    if (batch.lastOffset >= this.state.mapEndOffset) updateProducerState(this.state, batch, this.scratch);
    if (batch.isControlBatch) this.state.onHighWatermarkUpdated(this.log.highWatermark);
    return true;
  };

  /** Replays the rest of `segment`, and stores the results from `baseOffset` on. Returns the next segment. */
  private async finish(
    segment: LogSegment,
    baseOffset: Offset,
    isWhole: boolean,
  ): Promise<LogSegment | undefined> {
    const { log, state } = this;
    this.checkSegment(segment);
    while (
      segment.stagedBytes > segment.writtenBytes ||
      segment.writtenBytes - this.position > REPLAY_NOW_BYTES
    ) {
      if (this.position === segment.writtenBytes)
        await sleep(log.environment.runtime.timers, STAGED_RETRY_MS);
      await this.replayUpTo(segment, segment.writtenBytes);
    }
    runNow(this.stepsUpTo(segment, segment.writtenBytes));
    const next = log.segments.higher(segment.baseOffset);
    if (segment.baseOffset < baseOffset) return next;
    const rebuilt = this.scratch.indexes.transactions;
    const { transactions } = segment.indexes;
    if (!transactions.isKnownToEqual(rebuilt) && !transactions.replace(rebuilt))
      throw new RepairRefusedError('a transaction index cannot be written now');
    if (!isWhole) return segment.flush().then(() => next);
    const { snapshots } = log.producerState;
    for (const offset of [...snapshots.offsets])
      if (offset > segment.baseOffset && offset < (next?.baseOffset ?? Infinity)) snapshots.remove(offset);
    if (next === undefined) log.repairs.takeProducerState(state);
    else snapshots.add(next.baseOffset, state.snapshotContent());
    await Promise.all([segment.flush(), next && snapshots.sync(next.baseOffset)]);
    return next;
  }
}
