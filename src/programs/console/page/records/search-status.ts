/* Tells how far a search is, and how it has ended. */
import type { Gaps } from '../../api.ts';
import { count, counted, size } from '../ui/format.ts';
import { html, type View } from '../ui/html.ts';
import { badge, button, muted, notice, prose, type Tone } from '../ui/parts.ts';
import type { Live, Search } from './use-records.ts';

const RANGES_SHOWN = 10;

function verdictOf(
  { phase, end }: Search,
  live: Live,
): [word: string, tone: Tone | undefined, meaning: string] {
  if (phase === 'running') return ['Searching', 'info', ''];
  if (phase === 'cancelled') return ['Stopped', undefined, 'You have cancelled the search.'];
  if (end?.outcome === 'complete' && !missesRecords(live))
    return ['Complete', 'good', 'Every record was checked.'];
  if (end?.outcome === 'stopped') return ['Stopped', undefined, 'The page is full, and there may be more.'];
  return ['Incomplete', 'warn', 'There may be more hits.'];
}

/** Whether the topic has new records that the live view has not checked. */
export function missesRecords({ held, progress, problem }: Live): boolean {
  return held > 0 || progress?.isWhole === false || problem !== undefined;
}

/** The counts include the records that have arrived live. */
export function searchStatus(search: Search, live: Live): View {
  const { phase, progress, records } = search;
  if (phase === 'failed' && progress === undefined) return undefined;
  const [word, tone, meaning] = verdictOf(search, live);
  const share = progress === undefined ? 0 : progress.total === 0 ? 1 : progress.done / progress.total;
  const arrived = live.progress?.done ?? 0;
  const amounts = progress && [
    `${count(progress.done + arrived)} of ${counted(progress.total + arrived, 'offset')}`,
    `${size(progress.bytes)} read`,
    ...(progress.remote > 0 ? [`${count(progress.remote)} in the remote tier, which is slower`] : []),
  ];
  const canResume = phase === 'cancelled' || (phase === 'ended' && Boolean(progress?.cursor));
  return html`<div class="search-status stack tight">
    <div class="row">
      <span class="row" role="status">${badge(word, tone)}<b>${counted(records.length + live.hits, 'hit')}</b>${meaning}</span>
      <span class="row push">
        ${muted(amounts?.join(' · '))}
        ${phase === 'running' ? button('Cancel', search.cancel) : canResume && button('Resume', search.resume)}
      </span>
    </div>
    <progress class=${tone === 'warn' ? tone : undefined} value=${share} aria-label="Searched" />
  </div>`;
}

/** Names the records that a search or a live view could not read or check. */
export function gaps(found: Gaps | undefined): View {
  if (found === undefined) return undefined;
  const { unread, notes } = found;
  const lines = [
    ...unread
      .slice(0, RANGES_SHOWN)
      .map(
        ({ partition, from, to, reason }) =>
          `Partition ${partition} was not read${from === to ? '' : ` from offset ${from} to before ${to}`}: ${reason}`,
      ),
    ...(unread.length > RANGES_SHOWN ? [`${unread.length - RANGES_SHOWN} more ranges were not read.`] : []),
    ...notes,
  ];
  return lines.length > 0 && notice('warn', lines.map(prose));
}
