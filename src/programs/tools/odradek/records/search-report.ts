import { bytesText } from '../../../../common/base/text/bytes-text.ts';
import { durationText } from '../../../../common/base/text/time-text.ts';
import type { RecordProblem, SearchEnd, SearchProgress, SearchStart } from '../../../search/search-events.ts';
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

export function endLines(end: SearchEnd): string[] {
  const { outcome, hits, readOffsets, totalOffsets, unread, cursor } = end;
  const example = ({ partition, offset, reason }: RecordProblem): string =>
    `The first is in partition ${partition} at offset ${offset}: ${reason}`;
  const lines = [
    `The search is ${outcome}: ${counted(hits, 'hit')} in ${counted(readOffsets, 'offset')}` +
      `${readOffsets < totalOffsets ? ` of ${counted(totalOffsets, 'offset')}` : ''}, ${durationText(end.elapsedMs)}.`,
    ...unread.slice(0, RANGES_SHOWN_MAX).map(({ partition, fromOffset, toOffset, reason }) => {
      const range = toOffset < 0 ? '' : `, offsets ${fromOffset} to ${toOffset}`;
      return `Not read: partition ${partition}${range}: ${reason}`;
    }),
  ];
  if (unread.length > RANGES_SHOWN_MAX) {
    lines.push(`Not read: ${counted(unread.length - RANGES_SHOWN_MAX, 'more range')}; --json lists all.`);
  }
  if (end.firstUndecodable !== undefined) {
    lines.push(
      `${counted(end.undecodable, 'record')} could not be checked. ${example(end.firstUndecodable)}`,
    );
  }
  if (end.firstInapplicable !== undefined) {
    lines.push(
      `--where does not apply to ${counted(end.inapplicable, 'record')}. ${example(end.firstInapplicable)}`,
    );
  }
  if (end.hasEarlierGaps)
    lines.push('An earlier run of this search has passed records that it could not read or check.');
  if (end.unstableOffsets > 0) lines.push(heldBackText(end.unstableOffsets));
  if (end.waitingOffsets > 0)
    lines.push(
      `Not searched: ${counted(end.waitingOffsets, 'record')} waiting for delivery.delay.ms. Search again when the delay is over.`,
    );
  if (cursor !== undefined) lines.push(`To go on, repeat the command with --cursor ${cursor}`);
  return lines;
}
