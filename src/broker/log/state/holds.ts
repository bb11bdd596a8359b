import type { Offset } from '../../../common/base/int64.ts';

/** The ways in which a log frees space. */
export type Deletion =
  /** Retention moves the log start over the records. */
  | 'retention'
  /** Segments are removed that were below the log start already. */
  | 'deletedSegments'
  /** The files of segments are removed. The log start passes their records even if they must stay. */
  | 'files'
  /** Segments leave the disk, and their records stay in the log's remote part. */
  | 'localCopies'
  /** The records replace older ones with the same key. */
  | 'compaction'
  /** Expired tombstones and transaction markers are removed. */
  | 'tombstones';

/** The offset of a hold that stops the deletion altogether, also one that is running. */
export const WHOLE_LOG = -1;

/** One answer to the question whether records may be deleted. */
export interface Hold<Log> {
  readonly stops: readonly Deletion[];
  /** Tells an operator why the records stay, and what ends that. */
  readonly reason: string;
  /** The first offset that must stay, when the records below `upTo` are due; `undefined` if all may go. */
  from(log: Log, upTo: Offset): Offset | undefined;
  /** A cleaning begins in which the records below `upTo` replace older ones. */
  onCleaning?(log: Log, upTo: Offset): void;
}

/** The records in [`from`, `upTo`) were due at the last attempt to delete them, and had to stay. */
export interface HeldRecords {
  readonly deletion: Deletion;
  readonly reason: string;
  readonly from: Offset;
  readonly upTo: Offset;
}

/** The holds that every log has (S9, S10). */
export const OWN_HOLDS: readonly Hold<{ highWatermark: Offset; lastStableOffset: Offset }>[] = [
  {
    stops: ['retention', 'localCopies', 'compaction'],
    reason: 'The records are not committed: too few replicas have them. See odradek why isr.',
    from: log => log.highWatermark,
  },
  {
    stops: ['compaction'],
    reason: 'A transaction is still open. See odradek why lso.',
    from: log => log.lastStableOffset,
  },
];

/** A new configuration or a truncation changes which records of a log are due. */
type LogVersion = { readonly config: object; readonly life: number };

/** Applies a broker's list of holds to one log, and remembers which of them have kept records. */
export class LogHolds<Log extends LogVersion = LogVersion> {
  private readonly log: Log;
  private readonly holds: readonly Hold<Log>[];
  private latest: Map<Deletion, () => HeldRecords | undefined> | undefined;
  private version: (LogVersion & { hadRetention?: true }) | undefined;

  constructor(log: Log, holds: readonly Hold<Log>[]) {
    this.log = log;
    this.holds = holds;
  }

  /** The holds are asked again, so that one that has ended since the last attempt is left out. */
  get held(): HeldRecords[] {
    this.currentVersion();
    return [...(this.latest?.values() ?? [])].flatMap(recheck => recheck() ?? []);
  }

  /** Whether retention was attempted since the log was opened, reconfigured or truncated. */
  get isChecked(): boolean {
    return this.currentVersion().hadRetention === true;
  }

  /** The offset below which `deletion` may go ahead now, if the records below `upTo` are due. */
  allowedUpTo(deletion: Deletion, upTo: Offset): Offset {
    const version = this.currentVersion();
    if (deletion === 'retention') version.hadRetention = true;
    const held = this.lowest(deletion, upTo);
    if (held === undefined) this.latest?.delete(deletion);
    else this.note(held, () => this.lowest(deletion, upTo));
    return held?.from ?? upTo;
  }

  /** Whether a hold covers the {@link WHOLE_LOG}. */
  isStopped(deletion: Deletion): boolean {
    return this.lowest(deletion, 0) !== undefined;
  }

  /** Adds to {@link held}, until the next attempt of the same deletion. */
  note(held: HeldRecords, recheck = (): HeldRecords | undefined => held): void {
    this.latest ??= new Map();
    this.latest.set(held.deletion, recheck);
  }

  onCleaning(upTo: Offset): void {
    for (const hold of this.holds) hold.onCleaning?.(this.log, upTo);
  }

  /** Forgets the attempts on an earlier version of the log. */
  private currentVersion() {
    const { config, life } = this.log;
    if (this.version?.config !== config || this.version.life !== life) {
      this.version = { config, life };
      this.latest = undefined;
    }
    return this.version;
  }

  private lowest(deletion: Deletion, upTo: Offset): HeldRecords | undefined {
    let held: HeldRecords | undefined;
    for (const hold of this.holds) {
      const due = held?.from ?? upTo;
      const from = hold.stops.includes(deletion) ? hold.from(this.log, due) : undefined;
      if (from !== undefined && from < due) held = { deletion, reason: hold.reason, from, upTo };
    }
    return held;
  }
}
