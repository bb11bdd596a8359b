import { type Offset, parseInt64 } from '../../../common/base/int64.ts';
import { DAMAGE_FINDERS, type DamageFinder } from '../segment/damaged-range.ts';

/** A segment of a log directory. `log` is `topic-partition`. */
export interface SegmentName {
  readonly log: string;
  readonly baseOffset: Offset;
}

/** The content of `scrub-checkpoint`. Times are of the wall clock. */
export interface ScrubState {
  /** When the latest pass began. */
  startedMs?: number | undefined;
  /** When the last complete pass began. */
  completedMs?: number | undefined;
  /** The segment with which the latest pass continues; `undefined` if that pass is complete. */
  next?: SegmentName | undefined;
  /** The segments with damage, or with a suspicion of it. */
  suspects: readonly Suspect[];
}

export interface Suspect extends SegmentName {
  readonly foundBy: DamageFinder;
  /** See `LogSegment.undecidedOffset`. */
  readonly undecidedOffset?: Offset | undefined;
}

/**
 * The version 0, and then one entry on each line:
 *
 *     started <ms> | completed <ms> | next <log> <base offset> | suspect <log> <base offset> <finder> [<undecided>]
 */
export function formatScrubState({ startedMs, completedMs, next, suspects }: ScrubState): string {
  const lines = ['0'];
  if (startedMs !== undefined) lines.push(`started ${startedMs}`);
  if (completedMs !== undefined) lines.push(`completed ${completedMs}`);
  if (next !== undefined) lines.push(`next ${next.log} ${next.baseOffset}`);
  for (const { log, baseOffset, foundBy, undecidedOffset = '' } of suspects)
    lines.push(`suspect ${log} ${baseOffset} ${foundBy} ${undecidedOffset}`.trimEnd());
  return `${lines.join('\n')}\n`;
}

/** Ignores lines that it does not understand: without them more is read, and nothing is lost. */
export function parseScrubState(text: string): ScrubState {
  const state: ScrubState = { suspects: [] };
  const [version, ...lines] = text.split('\n');
  for (const line of version === '0' ? lines : []) {
    const [word, first = '', second = '', third, fourth = ''] = line.split(' ');
    const timeMs = /^\d{1,15}$/.test(first) ? Number(first) : undefined;
    const baseOffset = parseInt64(second);
    const foundBy = DAMAGE_FINDERS.find(finder => finder === third);
    if (word === 'started') state.startedMs = timeMs;
    if (word === 'completed') state.completedMs = timeMs;
    if (baseOffset === undefined) continue;
    if (word === 'next') state.next = { log: first, baseOffset };
    if (word === 'suspect' && foundBy !== undefined)
      state.suspects = [
        ...state.suspects,
        { log: first, baseOffset, foundBy, undecidedOffset: parseInt64(fourth) },
      ];
  }
  return state;
}
