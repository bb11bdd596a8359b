/* The dialogs that write records again. */
import { h } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Problem, RecordPlace, Resend, SearchLine, SearchRequest } from '../../api.ts';
import { ChangeSender } from '../state/change-sender.ts';
import { useFrame } from '../state/frame.ts';
import { NO_ANSWER, problemOf, stream } from '../state/requests.ts';
import { dialog, useOwnDialog } from '../ui/dialog.ts';
import { type Choices, field, type Values } from '../ui/fields.ts';
import { count, counted } from '../ui/format.ts';
import { html, type View } from '../ui/html.ts';
import { firstFew, muted, notice, prose } from '../ui/parts.ts';
import { failure, loading } from '../ui/states.ts';
import { type EarlierSends, useEarlierSends } from './earlier-sends.ts';
import { type Chosen, routeOf, routeTable } from './letter-routes.ts';
import { writtenMessage } from './record-actions.ts';

/** The server's limit for one request. */
const PART_RECORDS = 100;
const ALL_RECORDS_MAX = 10_000;

interface ResendProps {
  readonly records: readonly Chosen[];
  /** The reasons why records may be missing from `records`. */
  readonly gaps?: readonly string[];
  /** The state of a dialog that was closed while it sent. */
  readonly stopped?: Progress & {
    place: string;
    target: string | undefined;
    leftOut: readonly string[];
    earlier: EarlierSends;
    problem: Problem | undefined;
  };
}

interface Progress {
  readonly sent: Map<Chosen, RecordPlace>;
  /** The records that would fail again, each with the reason. */
  readonly refused: Map<Chosen, string>;
  readonly sender: ChangeSender;
}

/** Sends `records` in parts, until `goesOn` says no after a part. A refused record does not hold up the others. */
async function sendInParts(
  records: readonly Chosen[],
  { to, isMarked }: { to: Resend['to']; isMarked: (record: Chosen) => boolean },
  { sent, refused, sender }: Progress,
  goesOn: () => boolean,
): Promise<void> {
  // The oldest first, so that the records of a partition keep their order.
  let rest = records.toSorted((a, b) => Number(BigInt(a.offset) - BigInt(b.offset)));
  const note = (answer: Pick<Problem, 'written' | 'refused'>): void => {
    for (const [index, each] of answer.written?.entries() ?? [])
      if (each !== null) sent.set(rest[index]!, each);
    for (const { index, reason } of answer.refused ?? []) refused.set(rest[index]!, reason);
    rest = rest.filter(each => !sent.has(each) && !refused.has(each));
  };
  const askBeforeLeaving = (event: Event): void => event.preventDefault();
  addEventListener('beforeunload', askBeforeLeaving);
  try {
    while (rest.length > 0 && goesOn()) {
      const part = rest
        .slice(0, PART_RECORDS)
        .map(each => ({ partition: each.partition, offset: each.offset, isFirst: !isMarked(each) }));
      await sender
        .send('POST /api/resend', { topic: rest[0]!.topic, records: part, ...(to && { to }) })
        .then(note, (error: unknown) => {
          // The next attempt must be the same request, with all its records.
          if (sender.isUnsettled) throw error;
          note(problemOf(error));
          if (problemOf(error).refused === undefined) throw error;
        });
    }
  } finally {
    removeEventListener('beforeunload', askBeforeLeaving);
  }
}

function progressView({ sent, refused }: Progress, total: number): View {
  return [
    sent.size > 0 && html`<p role="status"><b>${`${count(sent.size)} of ${count(total)} are sent.`}</b></p>`,
    refused.size > 0 &&
      notice('bad', [
        prose(`Not sent: ${counted(refused.size, 'record')}.`),
        firstFew([...refused.values()].map(prose), items => items),
      ]),
  ];
}

/** Writes records of one topic again. Dead letters go back to their origin, unless the user chooses another place. */
export function ResendDialog({ records: given, gaps = [], stopped }: ResendProps): View {
  const { enqueue } = useFrame();
  const { isOpen, finish } = useOwnDialog();
  const { topic } = given[0]!;
  const letters = given.filter(({ origin }) => origin !== null);
  const places: Choices = [
    ...(letters.length === 0 ? [] : [['origin', 'Back to the origin that the headers name'] as const]),
    ['same', `The same partition of ${topic}`],
    ['other', 'Another topic'],
  ];
  const [place, setPlace] = useState(stopped?.place ?? places[0]![0]);
  const [leftOut, setLeftOut] = useState<readonly string[]>(stopped?.leftOut ?? []);
  const [isSending, setSending] = useState(false);
  const [interruption, setInterruption] = useState(stopped);
  const [progress, setProgress] = useState<Progress>(
    stopped ?? { sent: new Map(), refused: new Map(), sender: new ChangeSender() },
  );
  const { sent, refused, sender } = progress;
  const isFixed = isSending || sender.isUnsettled;
  const earlier = useEarlierSends(topic, place, stopped?.earlier);
  const isWanted = ({ origin }: Chosen): boolean =>
    place !== 'origin' || (origin !== null && !leftOut.includes(routeOf(origin)));
  const wanted = given.filter(isWanted);
  const pending = wanted.filter(record => !earlier.leavesOut(record) && !sent.has(record));
  const total = sent.size + pending.length;
  const untried = pending.filter(record => !refused.has(record));
  // After a failure, the next attempt leaves out the records that are written.
  const run = async ({ topic: target }: Values): Promise<void> => {
    const to = place === 'other' ? { topic: target ?? '' } : place === 'origin' ? place : undefined;
    if (untried.length === 0) refused.clear();
    setInterruption(undefined);
    setSending(true);
    const error = await sendInParts(
      untried.length > 0 ? untried : pending,
      { to, isMarked: earlier.isMarked },
      progress,
      () => {
        setProgress({ sent, refused, sender });
        return isOpen();
      },
    ).catch((thrown: unknown) => thrown);
    setSending(false);
    if (sent.size === total) return finish(writtenMessage([...sent.values()]));
    const problem = error === undefined ? undefined : problemOf(error);
    // The dialog comes back, because only it knows which records are left.
    if (!isOpen())
      enqueue(
        h(ResendDialog, {
          key: {},
          records: given,
          gaps,
          stopped: { sent, refused, sender, place, target, leftOut, earlier: earlier.state, problem },
        }),
      );
    else if (error !== undefined) throw error;
  };
  const onChange = (event: Event): void => setPlace((event.target as HTMLSelectElement).value);
  const toggle = (route: string): void =>
    setLeftOut(leftOut.includes(route) ? leftOut.filter(each => each !== route) : [...leftOut, route]);
  const strays = given.length - letters.length;
  const back = place === 'origin' && [
    routeTable(
      letters.filter(each => !earlier.leavesOut(each)),
      { leftOut, toggle, isFixed },
    ),
    muted(
      'Whoever writes a dead letter chooses its origin. The headers that describe the failure are not sent.',
    ),
    strays > 0 &&
      notice('warn', `Left out: ${counted(strays, 'record')} without a header that names an origin.`),
  ];
  const placeInput = { onChange, disabled: isFixed || sent.size > 0 };
  const label =
    untried.length === 0 && refused.size > 0 ? 'Retry the refused' : sent.size > 0 ? 'Send the rest' : 'Send';
  const body = html`${interruption && notice('warn', 'Sending has stopped, because you closed the dialog or left its page.')}
    ${interruption?.problem && failure(interruption.problem)}${progressView(progress, total)}
    <p>
      Key, value and headers are written again, byte for byte, with the present time. Consumers will get them as new
      ${' '}records. Nothing is removed from ${topic}.
    </p>
    ${gaps.length > 0 && notice('warn', gaps.map(prose))}
    ${field({ name: 'place', label: 'Send to', choices: places, initial: place, input: placeInput })}
    ${back}${earlier.view(wanted, isFixed)}
    ${place === 'other' && field({ name: 'topic', label: 'Topic', initial: stopped?.target, input: { required: true, readonly: isFixed } })}`;
  return dialog({
    title: `Send ${counted(total, 'record')} again`,
    body,
    submit: { label, disabled: pending.length === 0 || earlier.state.records === undefined, run },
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
