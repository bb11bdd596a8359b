import { max64, type Offset, sub64 } from '../../../common/base/int64.ts';

/** The values of each input of {@link decide}. */
export const INPUTS = {
  /**
   * | finding        | the source                                                                     |
   * |----------------|--------------------------------------------------------------------------------|
   * | `same`         | has the copy's last records                                                    |
   * | `different`    | has other records at the copy's end                                            |
   * | `unknown`      | can no longer show the copy's last records                                     |
   * | `endsBelow`    | ends below the copy's end                                                      |
   * | `startsBeyond` | starts beyond the copy's end                                                   |
   * | `leaderBehind` | has the copy's end, but its leader does not serve that offset yet              |
   * | `gap`          | returns batches that leave out offsets                                         |
   * | `overlap`      | returns a batch that begins below the copy's end and ends beyond it            |
   * | `silence`      | has further offsets, and has returned no records for a long time               |
   */
  finding: [
    'same',
    'different',
    'unknown',
    'endsBelow',
    'startsBeyond',
    'leaderBehind',
    'gap',
    'overlap',
    'silence',
  ],
  /** The source has ended below the copy's end, and has not shown the copy's last records since. */
  hasSeenLoss: [true, false],
  /** The copy has never had all that its source had. */
  isFirstCopy: [true, false],
  /** Kafka Streams deletes the topic's records as soon as it has processed them. */
  isPurged: [true, false],
  isCompacted: [true, false],
  /** The copy has records, and is so far behind that the source may have removed tombstones which it has not copied. */
  isLate: [true, false],
} as const;

export type Situation = { readonly [Input in keyof typeof INPUTS]: (typeof INPUTS)[Input][number] };
export type Finding = Situation['finding'];

/**
 * | action        | the copy                                                                   |
 * |---------------|----------------------------------------------------------------------------|
 * | `goOn`        | appends the source's records                                               |
 * | `beginAgain`  | drops its records, and continues at the source's start                     |
 * | `wait`        | tries again, and checkpoints wait for it                                   |
 * | `stop`        | tries again, and counts as stopped meanwhile                               |
 * | `stopForGood` | takes no more records, under any leader                                    |
 */
export type Action = 'goOn' | 'beginAgain' | 'wait' | 'stop' | 'stopForGood';

/** The offsets that a reason names. */
export interface Offsets {
  readonly copyEnd: Offset;
  readonly sourceStart: Offset;
  readonly sourceEnd: Offset;
}

export interface Decision {
  readonly action: Action;
  /** Empty if the copy goes on or begins again. */
  readonly reason: string;
}

const REASONS = {
  rewritten: ({ copyEnd }) =>
    `the source has lost records that the copy has, and has written others below offset ${copyEnd}`,
  shorter: ({ copyEnd, sourceEnd }) =>
    `the source has lost records: it ends at offset ${sourceEnd}, and the copy at ${copyEnd}`,
  deleted: ({ copyEnd, sourceStart }) =>
    `the source has deleted the offsets ${copyEnd} to ${sub64(sourceStart, 1)} before they were copied`,
  behind: () => 'the leader of the source does not have all committed records yet',
  late: ({ copyEnd }) =>
    `the copy was more than delete.retention.ms behind, so the source may have removed tombstones or transaction markers from offset ${copyEnd} on`,
  regrouped: ({ copyEnd }) =>
    `the source has regrouped its records into different batches, and the copy ends inside one of them, at offset ${copyEnd}. Run 'odradek mirror recopy' for the topic. If this happens again, copy the topic with MirrorMaker`,
  silent: ({ copyEnd, sourceStart, sourceEnd }) =>
    `the source returns no records from offset ${max64(copyEnd, sourceStart)} to its end, ${sourceEnd}. If compaction has removed them, write a record to the partition`,
} satisfies Record<string, (offsets: Offsets) => string>;

/** The values for which a rule holds, its action and its reason. Other inputs do not matter. */
type Row = readonly [
  { readonly [Input in keyof Situation]?: Situation[Input][] },
  Action,
  (keyof typeof REASONS)?,
];

/** The first row that matches decides. */
export const COPY_RULES: readonly Row[] = [
  [{ finding: ['different'] }, 'stopForGood', 'rewritten'],
  [{ finding: ['unknown', 'startsBeyond'], hasSeenLoss: [true] }, 'stopForGood', 'rewritten'],
  [{ finding: ['same', 'unknown'] }, 'goOn'],
  // The records may come back with another leader.
  [{ finding: ['endsBelow'] }, 'stop', 'shorter'],
  // A stop would be routine in these two cases.
  [{ finding: ['startsBeyond'], isFirstCopy: [true] }, 'beginAgain'],
  [{ finding: ['startsBeyond'], isPurged: [true] }, 'beginAgain'],
  [{ finding: ['startsBeyond'] }, 'stopForGood', 'deleted'],
  [{ finding: ['leaderBehind'] }, 'wait', 'behind'],
  [{ finding: ['gap'], isCompacted: [true], isLate: [true] }, 'stopForGood', 'late'],
  [{ finding: ['gap'] }, 'goOn'],
  [{ finding: ['overlap'] }, 'stop', 'regrouped'],
  // Some brokers compact the end of a log away. No answer proves that, so the copy does not count as complete.
  [{ finding: ['silence'], isCompacted: [true] }, 'stop', 'silent'],
  [{ finding: ['silence'] }, 'wait', 'silent'],
];

/** Returns the action of a copy for a finding at its source, and the reason. */
export function decide(situation: Situation, offsets: Offsets): Decision {
  const matches = ([when]: Row): boolean =>
    Object.entries<readonly unknown[]>(when).every(([input, values]) =>
      values.includes(situation[input as keyof Situation]),
    );
  const [, action, reason] = COPY_RULES.find(matches)!;
  return { action, reason: reason === undefined ? '' : REASONS[reason](offsets) };
}

/** Derives the finding from the source's start and end after a refused fetch. `isCompared`: it was at the copy's end. */
export function findingOfBounds({ copyEnd, sourceStart, sourceEnd }: Offsets, isCompared: boolean): Finding {
  if (sourceEnd < copyEnd) return 'endsBelow';
  if (sourceStart > copyEnd) return 'startsBeyond';
  return sourceStart === copyEnd && !isCompared ? 'unknown' : 'leaderBehind';
}

/** Whether a source may have removed a tombstone that is `ageMs` old. A negative retention keeps it for good. */
export function mayBeRemoved(ageMs: number, deleteRetentionMs: number): boolean {
  return deleteRetentionMs >= 0 && ageMs > deleteRetentionMs;
}
