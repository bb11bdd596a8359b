import { h } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { useFrame } from '../state/frame.ts';
import { link, navigate, parameter, topicLink } from '../state/place.ts';
import { isUtc, typedTime } from '../state/time-zone.ts';
import { useAnswer } from '../state/use-answer.ts';
import {
  type Choices,
  checkbox,
  DIGITS,
  field,
  PARTITIONS,
  submitted,
  TIME,
  type Values,
} from '../ui/fields.ts';
import { localTime } from '../ui/format.ts';
import { heading } from '../ui/heading.ts';
import { html, type View } from '../ui/html.ts';
import { anchor, button, pairs } from '../ui/parts.ts';
import { empty } from '../ui/states.ts';
import { type Bounds, PERIODS } from './periods.ts';
import { RecordResults } from './record-results.ts';
import { requestOf } from './search-request.ts';
import { formatChoices, ORDERS } from './topic-records.ts';

/** The conditions that are folded away until one of them is used. */
const RARE = [
  'key',
  'header',
  'partitions',
  'fromOffset',
  'toOffset',
  'order',
  'keyFormat',
  'valueFormat',
  'uncommitted',
  'latestPerKey',
];

const EXAMPLES = [
  ['Fields of JSON, Avro or Protobuf', 'value.amount > 100 && value.customer.country == "DE"'],
  ['The key and the headers', 'key.startsWith("order-") && headers["source"] == "web"'],
  ['A regular expression', 'value.name.regex("^A.*z$")'],
] as const;

function examples(): View {
  return pairs(EXAMPLES.map(([what, expression]) => [what, html`<code>${expression}</code>`]));
}

export function SearchView(): View {
  /** Counts the submits, so that the same search can be run twice. */
  const [runs, setRuns] = useState(0);
  const topic = parameter('topic');
  const request = requestOf(topic ?? '');
  const run = (values: Values, chosen: Bounds): void => {
    const ms = (name: keyof Bounds): number | undefined => {
      const text = values[name];
      if (text === undefined) return undefined;
      const typed = typedTime(text).getTime();
      // When summer time ends, a field's text stands for two times. One that the page has put there stays as it was.
      const put = chosen[name] ?? request[name];
      return put !== undefined && typedTime(localTime(put).slice(0, 19)).getTime() === typed ? put : typed;
    };
    const columns = values.topic === topic && parameter('columns');
    navigate(link('/search', { ...values, columns, fromTime: ms('fromTime'), toTime: ms('toTime') }));
    setRuns(runs + 1);
  };
  const results =
    topic === undefined
      ? html`<div class="card">
          ${empty(
            'Find any record',
            'Choose a topic and say what to look for. The search reads all partitions to their end, and tells you if it could not.',
            examples(),
          )}
        </div>`
      : h(RecordResults, {
          key: runs,
          request,
          isSearch: true,
          tools: html`<h2>Hits in ${anchor(topicLink(topic), topic)}</h2>`,
          none: empty(
            'No record matches',
            'Loosen a condition, or include the records of open and aborted transactions.',
          ),
        });
  return [heading({ title: 'Search' }), h(SearchForm, { run }), results];
}

/** The fields take their values from the URL, also after the browser's Back. */
function SearchForm({ run }: { run: (values: Values, chosen: Bounds) => void }): View {
  const { formats } = useFrame();
  const [typed, setTyped] = useState('');
  const topics = useAnswer('GET /api/topics', { filter: typed, limit: 20 }).data?.rows ?? [];
  const form = useRef<HTMLFormElement>(null);
  /** The times of a button, while it submits the form. */
  const chosen = useRef<Bounds>({});
  useLayoutEffect(() => form.current!.reset(), [JSON.stringify(requestOf(parameter('topic') ?? ''))]);

  const text = (name: string, label: string, input: Record<string, unknown>): View =>
    field({ name, label, initial: parameter(name), input });
  const time = (name: string, label: string): View => {
    const ms = parameter(name);
    return field({
      name,
      label: `${label} (${isUtc() ? 'UTC' : 'local time'})`,
      initial: ms && localTime(ms).slice(0, 19),
      input: TIME,
    });
  };
  const choice = (name: string, label: string, choices: Choices): View =>
    field({ name, label, initial: parameter(name), choices });
  const onInput = (event: Event): void => setTyped((event.target as HTMLInputElement).value);
  const periods = Object.entries(PERIODS).map(([label, boundsNow]) => {
    const choose = (): void => {
      const bounds = boundsNow();
      for (const name of ['fromTime', 'toTime'] as const) {
        const input = form.current!.elements.namedItem(name) as HTMLInputElement;
        input.value = bounds[name] === undefined ? '' : localTime(bounds[name]).slice(0, 19);
      }
      chosen.current = bounds;
      if (form.current!.checkValidity()) form.current!.requestSubmit();
      chosen.current = {};
    };
    return button(label, choose, { kind: 'quiet' });
  });
  const isNew = parameter('topic') === undefined;

  return html`<form class="card card-body stack" ref=${form} onSubmit=${submitted(values => run(values, chosen.current))}>
    <div class="search-fields">
      ${text('topic', 'Topic', { required: true, list: 'topics', onInput, 'data-find': isNew || undefined })}
      ${text('text', 'Text', { placeholder: 'In key, value or headers', 'data-find': true })}
      ${text('where', 'Expression', { class: 'mono', placeholder: 'value.amount > 100 && value.country == "DE"' })}
      <button class="button primary">Search</button>
    </div>
    <div class="row times">
      ${time('fromTime', 'From')}${time('toTime', 'To')}
      <div class="row" role="group" aria-label="Usual times">${periods}</div>
    </div>
    <datalist id="topics">${topics.map(({ name }) => html`<option value=${name} />`)}</datalist>
    <details open=${RARE.some(name => parameter(name) !== undefined)}>
      <summary>More conditions</summary>
      <div class="stack">
        <div class="fields four">
          ${text('key', 'Key', { placeholder: 'The whole key' })}
          ${text('header', 'Header', { placeholder: 'name or name=value' })}
          ${text('partitions', 'Partitions', PARTITIONS)}
          ${text('fromOffset', 'From offset', DIGITS)}${text('toOffset', 'To offset', DIGITS)}
          ${choice('order', 'Order', ORDERS)}
          ${choice('keyFormat', 'Format of keys', formatChoices(formats))}
          ${choice('valueFormat', 'Format of values', formatChoices(formats))}
        </div>
        <div class="row switches">
          ${checkbox('ignoreCase', 'Ignore case in the text', isNew || parameter('ignoreCase') !== undefined)}
          ${checkbox('latestPerKey', 'Only the newest record of each key', parameter('latestPerKey') !== undefined)}
          ${checkbox('uncommitted', 'Include open and aborted transactions', parameter('uncommitted') !== undefined)}
        </div>
      </div>
    </details>
  </form>`;
}
