import type { Offset } from '../../common/base/int64.ts';
import { allowsCompaction } from '../../common/config/topic/log-config.ts';
import type { LocalLog } from './local-log.ts';
import { ProducerSnapshotFile } from './producers/producer-snapshot-file.ts';

/** A snapshot of more producers takes over a millisecond, so it is prepared in the background. */
const SNAPSHOT_NOW_PRODUCERS = 1024;

/**
 * Begins new segments of one log. Each gets a producer snapshot at its base offset, from which a later start can
 * replay.
 */
export class LogRoller {
  private readonly local: LocalLog;
  /** Set while a snapshot is prepared. Another roll meanwhile writes its own at once, so that they cannot pile up. */
  private isSnapshotPending = false;

  constructor(local: LocalLog) {
    this.local = local;
  }

  /**
   * See {@link UnifiedLog.roll}. If the disk is full, the current segment stays active. Without `withSnapshot` it
   * creates only an empty file, so that retention can make room; the caller takes the producer snapshot later.
   */
  roll(baseOffset: Offset = this.local.stagedEndOffset, { withSnapshot = true } = {}): void {
    const { local } = this;
    const { producerState } = local;
    local.checkOnline();
    const isDeferred =
      withSnapshot && !this.isSnapshotPending && producerState.activeProducers.size > SNAPSHOT_NOW_PRODUCERS;
    const hasRolled = local.dir.onDiskWithRoom(() => {
      if (!local.finishActiveSegment(baseOffset)) return false;
      producerState.updateMapEndOffset(baseOffset);
      if (withSnapshot && !isDeferred) producerState.takeSnapshot();
      local.addSegment(baseOffset);
      return true;
    });
    if (!hasRolled) return;
    // As in Kafka, the closed segment is fsynced in the background.
    const flush = (): void => {
      if (!local.isClosed && !local.dir.isOffline) void local.flush(baseOffset).catch(() => {});
    };
    // The flush raises the recovery point. Until then a start after a crash rebuilds the snapshot.
    if (isDeferred) this.takeSnapshotInTurns().then(flush, flush);
    else local.environment.runtime.timers.soon(flush);
  }

  /** Writes the snapshot of the new active segment. If the log is cut meanwhile, a replay takes its place. */
  private async takeSnapshotInTurns(): Promise<void> {
    const { local } = this;
    const { producerState, life } = local;
    const { active } = local.segments;
    const entries = [...producerState.activeProducers.values()];
    this.isSnapshotPending = true;
    const content = await ProducerSnapshotFile.contentInTurns(
      entries,
      local.environment.runtime.turns.background,
    );
    this.isSnapshotPending = false;
    local.checkOnline();
    if (local.life !== life || active.deleted || producerState.snapshots.offsets.includes(active.baseOffset))
      return;
    local.dir.onDiskWithRoom(() => producerState.snapshots.add(active.baseOffset, content));
  }

  /**
   * Begins a new segment even without an append, so that the old one can be deleted or compacted: if `segment.ms` or
   * `max.compaction.lag.ms` is over, or if the compaction of some of its records was requested.
   */
  rollIfDue(): void {
    const { local } = this;
    local.checkOnline();
    const { dueOffset } = local.manifest;
    const isRequested =
      local.segments.active.baseOffset < dueOffset &&
      dueOffset <= local.highWatermark &&
      allowsCompaction(local.config);
    if (isRequested || local.isRollDue(local.environment.runtime.clock.wallMs())) this.roll();
  }
}
