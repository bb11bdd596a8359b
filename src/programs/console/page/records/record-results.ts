import { h } from 'preact';
import { useState } from 'preact/hooks';
import type { SearchRequest, ShownRecord } from '../../api.ts';
import { exportDialog } from '../actions/record-actions.ts';
import { ResendAllDialog, ResendDialog } from '../actions/resend-dialog.ts';
import { useFrame } from '../state/frame.ts';
import { changeQuery, parameter } from '../state/place.ts';
import { useStateOf } from '../state/use-state-of.ts';
import { count, counted } from '../ui/format.ts';
import { html, type View } from '../ui/html.ts';
import { button, iconButton, muted } from '../ui/parts.ts';
import { failure, loading } from '../ui/states.ts';
import { ColumnsDialog } from './field-columns.ts';
import { recordTable } from './record-table.ts';
import { gaps, missesRecords, searchStatus } from './search-status.ts';
import { joined, type Live, type Search, useLive, useSearch } from './use-records.ts';

interface RecordResultsProps {
  readonly request: SearchRequest;
  /** A search shows its progress and how it has ended; browsing shows only the records. */
  readonly isSearch: boolean;
  /** The controls on the left of the toolbar. */
  readonly tools: View;
  /** Shown if every record was read and none was found. */
  readonly none: View;
}

/** The records of a request, with the means to get more, to follow the topic, to export, and to send again. */
export function RecordResults({ request, isSearch, tools, none }: RecordResultsProps): View {
  const { readOnly, open, revision } = useFrame();
  const [reloads, setReloads] = useState(0);
  const round = `${revision}-${reloads}`;
  const canFollow = !(request.order || request.toTime || request.toOffset || request.latestPerKey);
  const isLive = canFollow && parameter('live') !== undefined;
  const search = useSearch(request, round);
  const live = useLive(request, round, search.liveCursor, isLive);
  const { shown } = live;
  const hasGap = shown.hits > shown.records.length;
  const records = hasGap ? shown.records : joined(shown.records, search.records);

  const [ticked, change] = useStateOf<readonly ShownRecord[]>(JSON.stringify(request) + round, []);

  const reload = (): void => setReloads(reloads + 1);
  const toggleLive = (): void => {
    if (live.phase === 'off') reload();
    changeQuery({ live: !isLive, open: undefined }, 'replace');
  };
  const scope = isSearch ? 'all hits of this search' : 'all records of the chosen partitions and range';
  const needle =
    request.text === undefined ? undefined : { text: request.text, ignoreCase: request.ignoreCase === true };
  // A live view starts at the cursor of its search, so it cannot start if that search has failed at once.
  const isLiveBlocked = search.problem !== undefined && search.liveCursor === undefined;
  const isAll =
    search.end?.outcome === 'complete' && live.hits === shown.records.length && !missesRecords(live);
  const isPartOfAll = ticked.length > 0 && ticked.length >= records.length && !isAll;

  return html`<section class="card">
    <div class="card-head row">
      ${tools}
      <div class="row push">
        ${iconButton('again', 'Read again', reload)}
        ${button('Columns', () => open(h(ColumnsDialog, { records })), { disabled: records.length === 0 })}
        ${button('Export', () => open(exportDialog(request, scope)), { icon: 'download' })}
        ${button('Live', toggleLive, { icon: isLive ? 'pause' : 'play', pressed: isLive, disabled: !canFollow })}
      </div>
    </div>
    ${isSearch && searchStatus(search, live)}${gaps(search.end)}
    ${search.problem && failure(search.problem, search.resume)}
    ${live.phase !== 'off' && !isLiveBlocked && (live.problem ? failure(live.problem, reload) : liveStatus(live))}
    ${gaps(live.progress)}
    ${
      records.length > 0 &&
      recordTable({ records, needle, selection: readOnly ? undefined : { records: ticked, change } })
    }
    ${records.length === 0 && (isAll ? none : !isSearch && search.phase === 'running' && loading())}
    ${records.length > 0 && (hasGap ? liveFooter(live) : footer(search, records.length, isAll))}
    ${
      ticked.length > 0 &&
      html`<div class="card-foot row selection">
        ${button(
          isPartOfAll ? `Send only these ${ticked.length} again` : `Send ${ticked.length} again`,
          () => open(h(ResendDialog, { records: ticked })),
          { icon: 'again', kind: 'primary' },
        )}
        ${isPartOfAll && button('Send all again', () => open(h(ResendAllDialog, { request })), { icon: 'again' })}
      </div>`
    }
  </section>`;
}

function liveStatus({ phase, isConnected, hits, shown, held }: Live): View {
  const waiting = hits - shown.hits;
  const paused =
    waiting === 0 ? 'Paused.' : `Paused. Turn on Live to see ${counted(waiting, 'newer record')}.`;
  return html`<div class="live row ${phase}" role="status">
    <i />${phase === 'paused' ? paused : isConnected ? 'New records appear at the top.' : 'Connecting…'}
    ${held > 0 && muted(`An open transaction holds back ${counted(held, 'offset')}.`)}
  </div>`;
}

function liveFooter({ phase, shown: { records, hits } }: Live): View {
  const when = phase === 'paused' ? 'before the pause' : 'live';
  return html`<div class="card-foot row">
    The newest ${count(records.length)} of ${counted(hits, 'record')} that arrived ${when}.
  </div>`;
}

function footer({ phase, progress, end, resume }: Search, shown: number, isAll: boolean): View {
  const isRunning = phase === 'running';
  const hasMore = isRunning || (progress?.cursor && end?.outcome !== 'incomplete');
  return html`<div class="card-foot row">
    ${counted(shown, 'record')}${isAll && '. There are no more.'}
    ${
      hasMore &&
      html`<button type="button" class="button push" aria-disabled=${isRunning}
        onClick=${() => isRunning || resume()}>Show more</button>`
    }
  </div>`;
}
