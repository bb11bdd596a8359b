import { type Offset, parseInt64 } from '../../../common/base/int64.ts';
import type { LogEnvironment } from '../state/log-environment.ts';
import { SCRUB_CHECKPOINT } from '../format/log-file-names.ts';
import { CORRUPTION_FINDERS, type CorruptionFinder } from '../segment/corrupt-range.ts';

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
  /** The corrupt segments that an earlier release has listed. They move to the manifests. */
  suspects: readonly Suspect[];
}

interface Suspect extends SegmentName {
  readonly foundBy: CorruptionFinder;
  /** See `LogSegment.undecidedOffset`. */
  readonly undecidedOffset?: Offset | undefined;
}

/**
 * The version 0, and then one entry on each line:
 *
 *     started <ms> | completed <ms> | next <log> <base offset> | suspect <log> <base offset> <finder> [<undecided>]
 */
export function formatScrubState({ startedMs, completedMs, next }: ScrubState): string {
  const lines = ['0'];
  if (startedMs !== undefined) lines.push(`started ${startedMs}`);
  if (completedMs !== undefined) lines.push(`completed ${completedMs}`);
  if (next !== undefined) lines.push(`next ${next.log} ${next.baseOffset}`);
  return `${lines.join('\n')}\n`;
}

/** A file that cannot be read counts as empty. */
export function readScrubState({ disk, logger }: LogEnvironment, logDirectory: string): ScrubState {
  const path = `${logDirectory}/${SCRUB_CHECKPOINT}`;
  try {
    if (disk.statSync(path) !== undefined) return parseScrubState(disk.readFileSync(path).toString('latin1'));
  } catch (error) {
    logger.warn('a checkpoint is corrupt and is treated as empty', { reason: String(error) });
  }
  return { suspects: [] };
}

/** Ignores lines that it does not understand: without them more is read, and nothing is lost. */
export function parseScrubState(text: string): ScrubState {
  const state: ScrubState = { suspects: [] };
  const [version, ...lines] = text.split('\n');
  for (const line of version === '0' ? lines : []) {
    const [word, first = '', second = '', third, fourth = ''] = line.split(' ');
    const timeMs = /^\d{1,15}$/.test(first) ? Number(first) : undefined;
    const baseOffset = parseInt64(second);
    const foundBy = CORRUPTION_FINDERS.find(finder => finder === third);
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
