import type { Offset } from '../../common/base/int64.ts';
import type { LocalLog } from './local-log.ts';
import type { LogEnvironment } from './log-environment.ts';
import type { ProducerStateManager } from './producers/producer-state-manager.ts';

/**
 * Begins new segments of one log. Each gets a producer snapshot at its base offset, from which a later start can
 * replay.
 */
export class LogRoller {
  private readonly environment: LogEnvironment;
  private readonly local: LocalLog;
  private readonly producerState: ProducerStateManager;

  constructor(environment: LogEnvironment, local: LocalLog, producerState: ProducerStateManager) {
    this.environment = environment;
    this.local = local;
    this.producerState = producerState;
  }

  /** See {@link UnifiedLog.roll}. If the disk is full, the current segment stays active. */
  roll(baseOffset: Offset = this.local.stagedEndOffset): void {
    this.rollTo(baseOffset, true);
  }

  /**
   * As {@link roll}, if all segments are about to be deleted to make room on a full disk. Creates only an empty file;
   * the caller takes the producer snapshot later.
   */
  rollWithoutSnapshot(): void {
    this.rollTo(this.local.stagedEndOffset, false);
  }

  private rollTo(baseOffset: Offset, withSnapshot: boolean): void {
    const { local, producerState } = this;
    local.checkOnline();
    const hasRolled = local.dir.onDiskWithRoom(() => {
      if (!local.finishActiveSegment(baseOffset)) return false;
      producerState.updateMapEndOffset(baseOffset);
      if (withSnapshot) producerState.takeSnapshot();
      local.addSegment(baseOffset);
      return true;
    });
    if (!hasRolled) return;
    // As in Kafka, the closed segment is fsynced in the background.
    this.environment.runtime.timers.soon(() => {
      if (!local.isClosed && !local.dir.isOffline) void local.flush(baseOffset).catch(() => {});
    });
  }

  /** See {@link UnifiedLog.rollIfDue}. */
  rollIfDue(): void {
    const { local } = this;
    local.checkOnline();
    if (local.isRollDue(this.environment.runtime.clock.wallMs())) this.roll();
  }
}
