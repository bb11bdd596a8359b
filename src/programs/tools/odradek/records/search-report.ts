import { bytesText } from '../../../../common/base/text/bytes-text.ts';
import { durationText } from '../../../../common/base/text/time-text.ts';
import type {
  RecordProblem,
  SearchEnd,
  SearchProgress,
  SearchStart,
  UnreadRange,
} from '../../../search/search-events.ts';
import { heldBackText } from './isolation-options.ts';

const RANGES_SHOWN_MAX = 20;

function counted(count: number, noun: string): string {
  return `${String(count).replace(/\B(?=(\d{3})+$)/g, ',')} ${noun}${count === 1 ? '' : 's'}`;
}

export function startLines({ totalOffsets, remoteOffsets }: SearchStart): string[] {
  if (remoteOffsets === 0) return [];
  const share = Math.ceil((100 * remoteOffsets) / totalOffsets);
  return [
    `Remote storage has ${counted(remoteOffsets, 'offset')} of this search (${share} %). They take longer to read.`,
  ];
}

export function progressLine({ readOffsets, totalOffsets, readBytes, hits }: SearchProgress): string {
  const share = Math.floor((100 * readOffsets) / Math.max(1, totalOffsets));
  return `Searched ${share} % of ${counted(totalOffsets, 'offset')}, ${bytesText(readBytes)}: ${counted(hits, 'hit')} so far`;
}

/** The warnings of a search that follows, by their subject. */
export function followWarnings(progress: SearchProgress): Map<string, string> {
  const { unstableOffsets, waitingOffsets, undecodable, firstUndecodable, unread, stalled } = progress;
  const warnings = new Map<string, string>();
  if (unstableOffsets > 0) warnings.set('transaction', heldBackText(unstableOffsets));
  if (waitingOffsets > 0)
    warnings.set(
      'delay',
      `Not searched yet: ${counted(waitingOffsets, 'record')} waiting for delivery.delay.ms.`,
    );
  if (firstUndecodable !== undefined)
    warnings.set('undecodable', uncheckedLine(undecodable, firstUndecodable));
  for (const line of unread.slice(0, RANGES_SHOWN_MAX).map(unreadLine)) warnings.set(line, line);
  for (const { partition, reason } of stalled)
    warnings.set(`partition ${partition}`, `Partition ${partition} cannot be read now: ${reason}`);
  return warnings;
}

function example({ partition, offset, reason }: RecordProblem): string {
  return `The first is in partition ${partition} at offset ${offset}: ${reason}`;
}

function uncheckedLine(count: number, first: RecordProblem): string {
  return `${counted(count, 'record')} could not be checked. ${example(first)}`;
}

function unreadLine({ partition, fromOffset, toOffset, reason }: UnreadRange): string {
  const range = toOffset < 0 ? '' : `, offsets ${fromOffset} to ${toOffset}`;
  return `Not read: partition ${partition}${range}: ${reason}`;
}

export function endLines(end: SearchEnd): string[] {
  const { outcome, hits, readOffsets, totalOffsets, unread, cursor } = end;
  const lines = [
    `The search is ${outcome}: ${counted(hits, 'hit')} in ${counted(readOffsets, 'offset')}` +
      `${readOffsets < totalOffsets ? ` of ${counted(totalOffsets, 'offset')}` : ''}, ${durationText(end.elapsedMs)}.`,
    ...unread.slice(0, RANGES_SHOWN_MAX).map(unreadLine),
  ];
  if (unread.length > RANGES_SHOWN_MAX) {
    lines.push(`Not read: ${counted(unread.length - RANGES_SHOWN_MAX, 'more range')}; --json lists all.`);
  }
  if (end.firstUndecodable !== undefined) lines.push(uncheckedLine(end.undecodable, end.firstUndecodable));
  if (end.firstInapplicable !== undefined) {
    lines.push(
      `--where does not apply to ${counted(end.inapplicable, 'record')}. ${example(end.firstInapplicable)}`,
    );
  }
  if (end.hasEarlierGaps)
    lines.push('An earlier run of this search has passed records that it could not read or check.');
  if (end.unstableOffsets > 0)
    lines.push(heldBackText(end.unstableOffsets, ', as of the start of the search'));
  if (end.waitingOffsets > 0)
    lines.push(
      `Not searched: ${counted(end.waitingOffsets, 'record')} waiting for delivery.delay.ms. Search again when the delay is over.`,
    );
  if (cursor !== undefined) lines.push(`To go on, repeat the command with --cursor ${cursor}`);
  return lines;
}
