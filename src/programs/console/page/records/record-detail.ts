import { h } from 'preact';
import { useState } from 'preact/hooks';
import type { RecordPlace, ShownBytes, ShownRecord } from '../../api.ts';
import { ResendDialog } from '../actions/resend-dialog.ts';
import { useFrame } from '../state/frame.ts';
import { recordLink, topicLink } from '../state/place.ts';
import { downloadLink } from '../state/requests.ts';
import { useAnswer } from '../state/use-answer.ts';
import { counted, size, zonedTime } from '../ui/format.ts';
import { html, type View } from '../ui/html.ts';
import { icon } from '../ui/icon.ts';
import { anchor, badge, button, copyButton, muted, notice, pairs, prose } from '../ui/parts.ts';
import { failure } from '../ui/states.ts';
import { chosenFormats } from './search-request.ts';
import { inFull, type Needle } from '../ui/shown-text.ts';

/** A longer header gets the whole width. */
const SHORT_HEADER_MAX = 200;

interface RecordDetailProps {
  readonly record: ShownRecord;
  /** The record comes from a list, which cuts large values short: the user can ask for more. */
  readonly isFromList: boolean;
  readonly needle?: Needle;
}

/** Everything about one record. */
export function RecordDetail({ record: given, isFromList, needle }: RecordDetailProps): View {
  const { readOnly, open } = useFrame();
  // A stack trace is the reason to open a dead letter, so cut headers are loaded at once.
  const [wantsAll, setWantsAll] = useState(isFromList && given.headers.some(({ value }) => value?.cut));
  const place: RecordPlace = { topic: given.topic, partition: given.partition, offset: given.offset };
  const whole = useAnswer('GET /api/record', wantsAll ? { ...place, ...chosenFormats() } : undefined);
  const record = whole.data ?? given;
  const { key, value, headers, moreHeaders, timestamp, origin } = record;
  const more =
    isFromList &&
    whole.data === undefined &&
    button('Show all', () => setWantsAll(true), { disabled: wantsAll });

  const part = (title: string, name: 'key' | 'value', shown: ShownBytes | null, absent: string): View => {
    if (shown === null) return html`<div class="row part"><b>${title}</b>${muted(absent)}</div>`;
    const cutNote = more
      ? 'Only the beginning is shown.'
      : 'The rest is too large to show: download the bytes.';
    const download = downloadLink('GET /api/record-bytes', { ...place, part: name });
    return html`<div class="stack tight">
      <div class="row part">
        <b>${title}</b>${badge(shown.format)}${shown.schema}${muted(size(shown.bytes))}
        <span class="push">
          ${!shown.cut && copyButton(`Copy ${name}`, shown.text)}
          <a class="button quiet" download href=${download}
            aria-label="Download the ${name}" title="Download the bytes">
            ${icon('download')}
          </a>
        </span>
      </div>
      ${shown.problem !== null && notice('warn', prose(shown.problem))}
      ${shown.cut && html`<div class="row">${more}${muted(cutNote)}</div>`}
      <pre class="text-block" tabindex="0">${inFull(shown, needle)}${shown.cut && '…'}</pre>
    </div>`;
  };
  const facts: [View, View][] = [
    ['Partition', record.partition],
    ['Offset', record.offset],
    ['Time', timestamp === null ? muted('None') : html`${zonedTime(timestamp)}<br />${muted(timestamp)}`],
  ];
  if (origin !== null) facts.push(['Dead letter of', originLink(origin)]);
  const areHeadersCut = moreHeaders > 0 || headers.some(header => header.value?.cut);
  const needsRoom = origin !== null || headers.some(header => isLong(header.value));
  const headerPart =
    headers.length > 0 &&
    html`<div class="headers stack tight">
      <b>Headers</b>${pairs(headers.map(header => [html`<code>${header.key}</code>`, headerValue(header, needle)]))}
      ${
        areHeadersCut &&
        html`<div class="row">${more}${moreHeaders > 0 && muted(`${counted(moreHeaders, 'header')} left out.`)}</div>`
      }
    </div>`;

  return html`<div class="record">
    <div class="stack">
      ${whole.problem && failure(whole.problem, whole.reload)}
      ${record.isUncommitted && notice('warn', 'This record is aborted, or an open transaction holds it back.')}
      ${part('Value', 'value', value, 'None: this record is a tombstone.')}
    </div>
    <div class="stack">
      ${part('Key', 'key', key, 'None')}${pairs(facts)}
      ${!needsRoom && headerPart}
      <div class="row">
        ${!readOnly && button('Send again', () => open(h(ResendDialog, { records: [record] })), { icon: 'again' })}
        ${copyButton('Copy link', location.origin + recordLink(place, chosenFormats()), 'link')}
        ${isFromList && html`<a class="button quiet" href=${recordLink(place, chosenFormats())}>Open as a page</a>`}
      </div>
    </div>
    ${needsRoom && headerPart}
  </div>`;
}

function isLong(shown: ShownBytes | null): boolean {
  return shown !== null && (shown.text.length > SHORT_HEADER_MAX || shown.text.includes('\n'));
}

function headerValue({ key, value: shown }: ShownRecord['headers'][number], needle: Needle): View {
  if (shown === null) return muted('null');
  const text = [inFull(shown, needle), shown.cut && '…'];
  const format = shown.format !== 'text' && badge(shown.format);
  if (isLong(shown)) return html`${format}<pre class="text-block" tabindex="0">${text}</pre>`;
  const isTime = shown.format === 'integer' && key.endsWith('timestamp') && Number(shown.text) >= 0;
  return html`<code>${text}</code> ${isTime ? muted(zonedTime(shown.text)) : format}`;
}

function originLink({ topic, partition, offset }: NonNullable<ShownRecord['origin']>): View {
  if (partition === null || offset === null) return anchor(topicLink(topic), topic);
  return anchor(recordLink({ topic, partition, offset }), `${topic}-${partition}, offset ${offset}`);
}
