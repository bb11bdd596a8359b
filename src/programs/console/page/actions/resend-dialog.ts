/* The dialogs that write records again. */
import { h } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Problem, RecordPlace, Resend, SearchLine, SearchRequest, ShownRecord } from '../../api.ts';
import { useFrame } from '../state/frame.ts';
import { ask, NO_ANSWER, problemOf, stream } from '../state/requests.ts';
import { dialog } from '../ui/dialog.ts';
import { type Choices, field, type Values } from '../ui/fields.ts';
import { count, counted } from '../ui/format.ts';
import { html, type View } from '../ui/html.ts';
import { notice, prose } from '../ui/parts.ts';
import { failure, loading } from '../ui/states.ts';
import { writtenMessage } from './record-actions.ts';

/** The server's limit for one request. */
const PART_RECORDS = 100;
const ALL_RECORDS_MAX = 10_000;

type Chosen = Pick<ShownRecord, 'topic' | 'partition' | 'offset' | 'origin'>;

interface ResendProps {
  readonly records: readonly Chosen[];
  /** The reasons why records may be missing from `records`. */
  readonly gaps?: readonly string[];
}

/** Writes records of one topic again. Dead letters go back to their origin, unless the user chooses another place. */
export function ResendDialog({ records, gaps = [] }: ResendProps): View {
  const { done } = useFrame();
  const { topic } = records[0]!;
  const origins = [...new Set(records.map(({ origin }) => origin?.topic))];
  const places: Choices = [
    ...(origins.includes(undefined)
      ? []
      : [['origin', `Back to the origin: ${origins.join(', ')}`] as const]),
    ['same', `The same partition of ${topic}`],
    ['other', 'Another topic'],
  ];
  const [place, setPlace] = useState(places[0]![0]);
  const [written, setWritten] = useState<readonly RecordPlace[]>([]);
  const isClosed = useRef(false);
  useEffect(
    () => () => {
      isClosed.current = true;
    },
    [],
  );
  // After a failure, the next attempt goes on with the part that has failed.
  const run = async (values: Values): Promise<void> => {
    // The oldest first, so that the records of a partition keep their order.
    const ordered = records
      .toSorted((a, b) => Number(BigInt(a.offset) - BigInt(b.offset)))
      .map(({ partition, offset }) => ({ partition, offset }));
    let all = written;
    while (all.length < ordered.length && !isClosed.current) {
      const request: Resend = { topic, records: ordered.slice(all.length, all.length + PART_RECORDS) };
      if (place === 'origin') request.to = 'origin';
      if (place === 'other') request.to = { topic: values.topic ?? '' };
      all = [...all, ...(await ask('POST /api/resend', request)).written];
      setWritten(all);
    }
    const left = ordered.length - all.length;
    done(`${writtenMessage(all)}${left === 0 ? '' : ` Cancelled before the newest ${count(left)}.`}`);
  };
  const onChange = (event: Event): void => setPlace((event.target as HTMLSelectElement).value);
  const body = html`<p>
      Key, value and headers are written again, byte for byte, with the present time. Consumers will get them as new
      ${' '}records. Nothing is removed from ${topic}.
    </p>
    ${gaps.length > 0 && notice('warn', gaps.map(prose))}
    ${field({ name: 'place', label: 'Send to', choices: places, input: { onChange } })}
    ${place === 'other' && field({ name: 'topic', label: 'Topic', input: { required: true } })}
    ${
      written.length > 0 &&
      html`<p role="status">${`The oldest ${count(written.length)} of ${count(records.length)} are sent.`}</p>`
    }`;
  return dialog({
    title: `Send ${counted(records.length, 'record')} again`,
    body,
    submit: { label: written.length > 0 ? 'Send the rest' : 'Send', run },
  });
}

/** Finds all records of a request, also those that the page has not shown, and then offers to send them again. */
export function ResendAllDialog({ request }: { request: SearchRequest }): View {
  const [found, setFound] = useState<ResendProps>();
  const [problem, setProblem] = useState<Problem>();
  useEffect(() => {
    const abort = new AbortController();
    const records: Chosen[] = [];
    let last: SearchLine | undefined;
    stream('POST /api/search', { ...request, limit: ALL_RECORDS_MAX + 1 }, abort.signal, lines => {
      for (const line of lines) {
        last = line;
        if (line.type !== 'record') continue;
        const { topic, partition, offset, origin } = line.record;
        records.push({ topic, partition, offset, origin });
      }
    }).then(
      () => {
        if (last?.type !== 'end') return setProblem(last?.type === 'error' ? last.error : NO_ANSWER);
        const unread = last.unread.map(
          ({ partition, reason }) => `Partition ${partition} was not fully read: ${reason}`,
        );
        setFound({ records, gaps: [...unread, ...last.notes] });
      },
      error => setProblem(problemOf(error)),
    );
    return () => abort.abort();
  }, []);
  const title = 'Send all records again';
  if (found === undefined) return dialog({ title, body: problem ? failure(problem) : loading() });
  const { length } = found.records;
  if (length > 0 && length <= ALL_RECORDS_MAX) return h(ResendDialog, found);
  const text =
    length === 0
      ? 'The records are no longer found.'
      : `There are more than ${counted(ALL_RECORDS_MAX, 'record')}. Search for a part of them, by partition or by time.`;
  return dialog({ title, body: notice('warn', text) });
}
