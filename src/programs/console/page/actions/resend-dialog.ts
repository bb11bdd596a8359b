/* The dialogs that write records again. */
import { h } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Problem, RecordPlace, Resend, SearchLine, SearchRequest } from '../../api.ts';
import { useFrame } from '../state/frame.ts';
import { ask, NO_ANSWER, problemOf, stream } from '../state/requests.ts';
import { dialog } from '../ui/dialog.ts';
import { type Choices, field, type Values } from '../ui/fields.ts';
import { count, counted } from '../ui/format.ts';
import { html, type View } from '../ui/html.ts';
import { muted, notice, prose } from '../ui/parts.ts';
import { failure, loading } from '../ui/states.ts';
import { type Chosen, routeOf, routeTable } from './letter-routes.ts';
import { writtenMessage } from './record-actions.ts';

/** The server's limit for one request. */
const PART_RECORDS = 100;
const ALL_RECORDS_MAX = 10_000;

interface ResendProps {
  readonly records: readonly Chosen[];
  /** The reasons why records may be missing from `records`. */
  readonly gaps?: readonly string[];
}

/** Writes records of one topic again. Dead letters go back to their origin, unless the user chooses another place. */
export function ResendDialog({ records: given, gaps = [] }: ResendProps): View {
  const { done } = useFrame();
  const { topic } = given[0]!;
  const letters = given.filter(({ origin }) => origin !== null);
  const places: Choices = [
    ...(letters.length === 0 ? [] : [['origin', 'Back to the origin that the headers name'] as const]),
    ['same', `The same partition of ${topic}`],
    ['other', 'Another topic'],
  ];
  const [place, setPlace] = useState(places[0]![0]);
  const [leftOut, setLeftOut] = useState<readonly string[]>([]);
  const [isSending, setSending] = useState(false);
  const [sent, setSent] = useState<ReadonlyMap<Chosen, RecordPlace>>(new Map());
  const isWanted = ({ origin }: Chosen): boolean =>
    place !== 'origin' || (origin !== null && !leftOut.includes(routeOf(origin)));
  const pending = given.filter(record => isWanted(record) && !sent.has(record));
  const total = sent.size + pending.length;
  const isClosed = useRef(false);
  useEffect(
    () => () => {
      isClosed.current = true;
    },
    [],
  );
  // After a failure, the next attempt leaves out the records that are written.
  const run = async (values: Values): Promise<void> => {
    // The oldest first, so that the records of a partition keep their order.
    const rest = pending.toSorted((a, b) => Number(BigInt(a.offset) - BigInt(b.offset)));
    const all = new Map(sent);
    while (rest.length > 0 && !isClosed.current) {
      const part = rest.splice(0, PART_RECORDS);
      const request: Resend = {
        topic,
        records: part.map(({ partition, offset }) => ({ partition, offset })),
      };
      if (place === 'origin') request.to = 'origin';
      if (place === 'other') request.to = { topic: values.topic ?? '' };
      setSending(true);
      const note = ({ written = [] }: Pick<Problem, 'written'>): void => {
        for (const [index, each] of written.entries()) if (each !== null) all.set(part[index]!, each);
        setSent(new Map(all));
        setSending(false);
      };
      await ask('POST /api/resend', request).then(note, (error: unknown) => {
        note(problemOf(error));
        throw error;
      });
    }
    const cancelled = rest.length === 0 ? '' : ` Cancelled before the newest ${count(rest.length)}.`;
    done(writtenMessage([...all.values()]) + cancelled);
  };
  const onChange = (event: Event): void => setPlace((event.target as HTMLSelectElement).value);
  const toggle = (route: string): void =>
    setLeftOut(leftOut.includes(route) ? leftOut.filter(each => each !== route) : [...leftOut, route]);
  const strays = given.length - letters.length;
  const back = place === 'origin' && [
    routeTable(letters, { leftOut, toggle, isFixed: isSending }),
    muted(
      'Whoever writes a dead letter chooses its origin. The headers that describe the failure are not sent.',
    ),
    strays > 0 &&
      notice('warn', `Left out: ${counted(strays, 'record')} without a header that names an origin.`),
  ];
  const body = html`<p>
      Key, value and headers are written again, byte for byte, with the present time. Consumers will get them as new
      ${' '}records. Nothing is removed from ${topic}.
    </p>
    ${gaps.length > 0 && notice('warn', gaps.map(prose))}
    ${field({ name: 'place', label: 'Send to', choices: places, input: { onChange, disabled: isSending || sent.size > 0 } })}
    ${back}
    ${place === 'other' && field({ name: 'topic', label: 'Topic', input: { required: true } })}
    ${sent.size > 0 && html`<p role="status">${`${count(sent.size)} of ${count(total)} are sent.`}</p>`}`;
  return dialog({
    title: `Send ${counted(total, 'record')} again`,
    body,
    submit: { label: sent.size > 0 ? 'Send the rest' : 'Send', disabled: pending.length === 0, run },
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
