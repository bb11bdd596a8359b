import type { Offset } from '../../../common/base/int64.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { Symptom } from './symptom.ts';

/** A round is bad for a disk if an append has been waiting for this many rounds. */
const STALLED_ROUNDS = 2;

export type WatchedLog = Pick<
  UnifiedLog,
  'logDirectory' | 'isOffline' | 'isShortOfSpace' | 'durableEndOffset' | 'stagedEndOffset'
>;

interface DirectorySymptoms {
  readonly fullness: Symptom;
  readonly stall: Symptom;
}

interface WaitingAppend {
  readonly endOffset: Offset;
  readonly rounds: number;
}

/**
 * Watches whether the log directories take appends. It looks at the appends and not at the disk's operations: a sound disk
 * may need many seconds for the fsync of a segment, and no client waits for that.
 */
export class DiskWatch {
  /** By the path of the log directory. */
  readonly directories = new Map<string, DirectorySymptoms>();
  private waiting = new Map<WatchedLog, WaitingAppend>();

  endRound(logs: Iterable<WatchedLog>, nowMs: number): void {
    const full = new Set<string>();
    const stalled = new Set<string>();
    const waiting = new Map<WatchedLog, WaitingAppend>();
    for (const log of logs) {
      if (log.isOffline) continue;
      if (log.isShortOfSpace) full.add(log.logDirectory);
      if (log.stagedEndOffset === log.durableEndOffset) continue;
      const earlier = this.waiting.get(log);
      const append =
        earlier !== undefined && log.durableEndOffset < earlier.endOffset
          ? { endOffset: earlier.endOffset, rounds: earlier.rounds + 1 }
          : { endOffset: log.stagedEndOffset, rounds: 0 };
      waiting.set(log, append);
      if (append.rounds >= STALLED_ROUNDS) stalled.add(log.logDirectory);
    }
    this.waiting = waiting;
    for (const path of [...full, ...stalled]) {
      if (this.directories.has(path)) continue;
      this.directories.set(path, {
        fullness: new Symptom('intermittent'),
        stall: new Symptom('intermittent'),
      });
    }
    for (const [path, { fullness, stall }] of this.directories) {
      fullness.observe(full.has(path), nowMs);
      stall.observe(stalled.has(path), nowMs);
    }
  }
}
