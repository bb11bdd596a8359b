import { bytesText } from '../../base/text/bytes-text.ts';
import { partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';
import { addedBy, movedWithin } from './move-throttles.ts';
import { type PlannedChange, sumOf } from './placement.ts';
import type { StallCause } from './plan-error.ts';
import type { DiskReading } from './settled-cluster.ts';

/** A move that has come no nearer to its end for this long is reported. */
export const STALLED_MS = 30_000;

/** Why a move does not end. */
export interface Stall {
  readonly change: PlannedChange;
  readonly cause: StallCause;
  readonly text: string;
  /** Whether to give the move up. A move that has made progress for long gets half of that time to recover. */
  readonly isFinal: boolean;
}

/** The state of the cluster when moves seem to stall. */
export interface Circumstances {
  readonly running: ReadonlySet<number>;
  /** The partitions without a leader, by {@link partitionKey}. */
  readonly leaderless: ReadonlySet<string>;
  /** The free bytes that each broker's directories need, by broker id. */
  readonly reserves: ReadonlyMap<number, number>;
}

interface Move {
  readonly startMs: number;
  /** The last size of each copy by broker id, and of the source. */
  readonly sizes: Map<number | 'source', number>;
  /** When the copies were last nearer to the source than ever before, and the bytes written and copied since. */
  gainMs: number;
  written: number;
  copied: number;
}

/**
 * Follows the moves in progress by the sizes of their logs, and finds those that cannot end. It counts only growth, so
 * that retention and compaction do not look like progress, or like its lack.
 */
export class MoveWatch {
  private readonly moves = new Map<PlannedChange, Move>();
  private disks: DiskReading = new Map();

  get changes(): PlannedChange[] {
    return [...this.moves.keys()];
  }

  /** The bytes that the copies have so far. */
  get copiedBytes(): number {
    return sumOf(this.moves, ([change, { sizes }]) =>
      Math.min(
        change.bytes,
        sumOf(sizes, ([of, bytes]) => (of === 'source' ? 0 : bytes)),
      ),
    );
  }

  add(change: PlannedChange, nowMs: number): void {
    this.moves.set(change, { startMs: nowMs, sizes: new Map(), gainMs: nowMs, written: 0, copied: 0 });
  }

  /** Ends a watch. Other moves may have waited for the throttle that this move used, so their counts begin anew. */
  remove(change: PlannedChange): void {
    this.moves.delete(change);
    for (const move of this.moves.values())
      if (move.copied > 0) Object.assign(move, { written: 0, copied: 0 });
  }

  read(disks: DiskReading, nowMs: number): void {
    this.disks = disks;
    for (const [change, move] of this.moves) {
      const growth = (of: number | 'source', sizes: readonly number[]): number => {
        if (sizes.length === 0) return 0;
        const [bytes, before] = [Math.max(...sizes), move.sizes.get(of)];
        move.sizes.set(of, bytes);
        return Math.max(0, bytes - (before ?? (of === 'source' ? bytes : 0)));
      };
      const sources = change.from.flatMap(id => logsOf(disks, id, change));
      const written = growth(
        'source',
        sources.map(({ bytes }) => bytes),
      );
      for (const id of targetsOf(change)) {
        move.written += written;
        move.copied += growth(
          id,
          this.replicaOn(id, change).map(({ bytes }) => bytes),
        );
      }
      if (move.copied > move.written) Object.assign(move, { gainMs: nowMs, written: 0, copied: 0 });
    }
  }

  /** The moves that have made no progress for {@link STALLED_MS}. */
  suspects(nowMs: number): PlannedChange[] {
    return this.changes.filter(change => nowMs - this.moves.get(change)!.gainMs >= STALLED_MS);
  }

  /** The stalled moves, with their causes. `endedMs` is when a move has last ended. */
  stalls(circumstances: Circumstances, nowMs: number, endedMs: number): Stall[] {
    const anyGainMs = Math.max(endedMs, ...Array.from(this.moves.values(), ({ gainMs }) => gainMs));
    return this.suspects(nowMs).flatMap(change => {
      const move = this.moves.get(change)!;
      const fault = this.faultOf(change, circumstances);
      // Without a fault, a move may only be waiting while others use the throttle.
      const idleMs = nowMs - (fault === undefined ? anyGainMs : move.gainMs);
      if (idleMs < STALLED_MS) return [];
      const [cause, why] = fault ?? slownessOf(move, (nowMs - move.gainMs) / 1000);
      const text = `${partitionKey(change.topic, change.partition)} ${why}`;
      return [{ change, cause, text, isFinal: idleMs >= (nowMs - idleMs - move.startMs) / 2 }];
    });
  }

  private replicaOn(id: number, change: PlannedChange) {
    const path = movedWithin(change).find(({ broker }) => broker === id)?.to;
    return logsOf(this.disks, id, change).filter(each => path === undefined || each.directory.path === path);
  }

  private faultOf(
    change: PlannedChange,
    { running, leaderless, reserves }: Circumstances,
  ): [StallCause, string] | undefined {
    const { from, to } = change;
    if (leaderless.has(partitionKey(change.topic, change.partition)))
      return ['down', 'has no leader to copy from'];
    // The controller drops replicas only when all that remain are in sync.
    const awaited = to.length < from.length ? to : targetsOf(change);
    const down = awaited.filter(id => !running.has(id));
    if (down.length > 0) return ['down', `waits for broker ${down.join(', ')}, which is not running`];
    for (const id of awaited) {
      const full = this.replicaOn(id, change).find(
        ({ directory }) => directory.usableBytes < (reserves.get(id) ?? 0),
      );
      if (full !== undefined)
        return ['full', `waits for ${full.directory.path} of broker ${id}, which is short of space`];
    }
    return undefined;
  }
}

function slownessOf({ written, copied }: Move, seconds: number): [StallCause, string] {
  const rate = (bytes: number): string => `${bytesText(Math.round(bytes / seconds))}/s`;
  return written > 0
    ? ['slow', `cannot catch up: producers write ${rate(written)}, and the copy gets ${rate(copied)}`]
    : ['unknown', 'gets no further, although its brokers run and have room'];
}

/** The brokers that write a copy. */
function targetsOf(change: PlannedChange): number[] {
  return [...addedBy(change), ...movedWithin(change).map(({ broker }) => broker)];
}

/** The logs of a partition on a broker. There are two while the replica moves between directories. */
export function logsOf(disks: DiskReading, broker: number, { topic, partition }: TopicPartition) {
  return (disks.get(broker) ?? []).flatMap(directory =>
    directory.replicas
      .filter(each => each.topic === topic && each.partition === partition)
      .map(({ size, isFuture }) => ({ directory, bytes: Number(size), isFuture })),
  );
}
