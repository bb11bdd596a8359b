import type { LogConfig } from '../../../common/config/topic/log-config.ts';
import type { TopicPartition } from '../format/topic-partition.ts';
import type { LogEnvironment } from '../state/log-environment.ts';
import { allowsGaps } from '../state/log-state.ts';

/** The values of each input of {@link decide}. */
export const INPUTS = {
  /**
   * | finding           | the files of the log have                                                     |
   * |-------------------|-------------------------------------------------------------------------------|
   * | `badEnd`          | bad bytes that no valid batch follows                                         |
   * | `badRange`        | bad bytes or a misplaced batch in the place of records, before a known offset |
   * | `strayBytes`      | bad bytes between two batches whose offsets are consecutive                   |
   * | `shortOfRoll`     | a segment that is shorter than it was when the next one began                 |
   * | `gap`             | any other gap between two segments                                            |
   * | `shortOfManifest` | a closed segment that is shorter than the manifest says, or is gone           |
   * | `noNewest`        | an end below the manifest's synced offset                                     |
   * | `noOldest`        | a first segment above the first one of the manifest                           |
   * | `overlap`         | a segment that begins inside the one before it                                |
   * | `unlisted`        | a segment in the compacted part that the manifest does not describe           |
   */
  finding: [
    'badEnd',
    'badRange',
    'strayBytes',
    'shortOfRoll',
    'gap',
    'shortOfManifest',
    'noNewest',
    'noOldest',
    'overlap',
    'unlisted',
  ],
  /** Whether the offsets of the finding are known to have been fsynced. */
  isSynced: [true, false],
  /** Whether the journal shows that the log had confirmed no record from the start of the finding on. */
  isUnconfirmed: [true, false],
  /** A `future` log is the copy of a move between log directories. */
  role: ['replica', 'future', 'metadata'],
  /** The first that the partition has of: replicas on other brokers, a backup, a tier. */
  copies: ['replicas', 'backup', 'tier', 'none'],
  /** `healing.repair.enable` */
  mayRepair: [true, false],
  /** `compact`: that is the only cleanup policy. `gaps`: the log may lack offsets for another reason than a loss. */
  policy: ['plain', 'gaps', 'compact'],
  hasManifest: [true, false],
} as const;

export type Situation = { readonly [Input in keyof typeof INPUTS]: (typeof INPUTS)[Input][number] };
export type Finding = Situation['finding'];

/**
 * | action       | the log                                                                             |
 * |--------------|-------------------------------------------------------------------------------------|
 * | `discard`    | ends there                                                                          |
 * | `truncate`   | sets its bytes from there on aside, and ends there                                  |
 * | `askCopies`  | is out of service until a repair fills the range, or finds no copy and truncates it |
 * | `repair`     | keeps the range as corruption, and serves both sides of it                          |
 * | `skip`       | reports a loss, and serves the range as a gap                                       |
 * | `endEarlier` | reports a loss, and ends with its last batch                                        |
 * | `startLater` | warns, and starts with its first segment                                            |
 * | `adopt`      | serves the files as they are                                                        |
 * | `setAside`   | sets the outdated segment aside, and is compacted from its start                    |
 * | `recompact`  | is compacted from its start                                                         |
 */
export type Action =
  | 'discard'
  | 'truncate'
  | 'askCopies'
  | 'repair'
  | 'skip'
  | 'endEarlier'
  | 'startLater'
  | 'adopt'
  | 'setAside'
  | 'recompact';

/** The number of a rule in RECOVERY.md, the values for which it holds, and its action. Other inputs do not matter. */
type Row = readonly [rule: number, { readonly [Input in keyof Situation]?: Situation[Input][] }, Action];

const SOME: Situation['copies'][] = ['replicas', 'backup', 'tier'];
const HOLES: Finding[] = ['badRange', 'shortOfRoll'];

/** The first row that matches decides. */
export const STARTUP_RULES: readonly Row[] = [
  [1, { finding: ['badEnd', ...HOLES, 'strayBytes', 'gap'], role: ['metadata'] }, 'truncate'],
  [1, { finding: ['badEnd', ...HOLES, 'strayBytes'], isUnconfirmed: [true] }, 'discard'],
  [1, { finding: ['gap'], isUnconfirmed: [true], policy: ['plain'], hasManifest: [true] }, 'discard'],
  // The log that a move copies has these records.
  [1, { finding: ['badEnd', ...HOLES], role: ['future'], isSynced: [false] }, 'discard'],
  [2, { finding: ['badEnd', 'badRange'], isSynced: [true] }, 'repair'],
  [2, { finding: ['strayBytes'] }, 'repair'],
  // Compaction may have shortened a synced segment.
  [4, { finding: ['shortOfRoll'], isSynced: [true] }, 'adopt'],
  [1, { finding: HOLES, role: ['replica'], copies: SOME, mayRepair: [true] }, 'askCopies'],
  [1, { finding: ['badEnd', ...HOLES] }, 'truncate'],
  // A segment has gone with its roll mark, before a manifest has listed it.
  [
    2,
    {
      finding: ['gap'],
      isSynced: [false],
      role: ['replica'],
      copies: SOME,
      policy: ['plain'],
      hasManifest: [true],
    },
    'repair',
  ],
  [4, { finding: ['gap'] }, 'adopt'],
  [2, { finding: ['shortOfManifest'], copies: SOME }, 'repair'],
  [2, { finding: ['shortOfManifest'] }, 'skip'],
  // No leader brings these records back, and new ones at their offsets would hide the copies in the store.
  [2, { finding: ['noNewest'], role: ['replica'], copies: ['backup', 'tier'] }, 'repair'],
  [2, { finding: ['noNewest'] }, 'endEarlier'],
  // The oldest segments have current values. A compacted topic has no tier.
  [
    5,
    { finding: ['noOldest'], role: ['replica'], copies: ['replicas', 'backup'], policy: ['compact'] },
    'repair',
  ],
  [5, { finding: ['noOldest'] }, 'startLater'],
  [4, { finding: ['overlap'] }, 'setAside'],
  [4, { finding: ['unlisted'] }, 'recompact'],
];

/** What a log does about a finding in its files. */
export function decide(situation: Situation): Action {
  const matches = ([, when]: Row): boolean =>
    Object.entries<readonly unknown[]>(when).every(([input, values]) =>
      values.includes(situation[input as keyof Situation]),
    );
  return STARTUP_RULES.find(matches)![2];
}

export function copiesOf({ corruption }: LogEnvironment, partition: TopicPartition): Situation['copies'] {
  if (corruption?.hasCopies(partition) !== true) return 'none';
  if (!corruption.isOnlyReplica(partition)) return 'replicas';
  return corruption.isBackedUp(partition) ? 'backup' : 'tier';
}

/** The inputs of {@link decide} that are the same for all findings in one log. */
export function situationOf(
  environment: LogEnvironment,
  log: { readonly topicPartition: TopicPartition; readonly config: LogConfig; readonly isFuture?: boolean },
  { hasManifest = true, hasGaps = false } = {},
): Omit<Situation, 'finding' | 'isSynced'> {
  const { corruption } = environment;
  const { cleanupPolicy } = log.config;
  const isOnlyCompacted = cleanupPolicy.has('compact') && !cleanupPolicy.has('delete');
  return {
    role: corruption === undefined ? 'metadata' : log.isFuture ? 'future' : 'replica',
    copies: copiesOf(environment, log.topicPartition),
    mayRepair: corruption?.mayRepair() === true,
    policy: isOnlyCompacted ? 'compact' : hasGaps || allowsGaps(log.config) ? 'gaps' : 'plain',
    hasManifest,
    isUnconfirmed: false,
  };
}
