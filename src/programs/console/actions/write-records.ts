import { diff64, max64, min64, parseInt64 } from '../../../common/base/int64.ts';
import type { ReadRecord } from '../../../common/client/consumer/fetched-records.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import type { RecordInput } from '../../../common/record/record.ts';
import { SCHEMAS_TOPIC } from '../../../common/schemas/topic/topic-records.ts';
import { ENCODING_TASK } from '../../decoding/encoding-task.ts';
import type { EncodedTexts, PartEncoder } from '../../decoding/part-encoder.ts';
import { readRecord, search } from '../../search/search.ts';
import type { InputBytes, Problem, Produce, RecordPlace, Resend, ResentRecord } from '../api.ts';
import { topicNamed } from '../views/topics.ts';
import { wrong } from '../input.ts';
import { ifGiven, orRefusal, ProblemError, problemOf } from '../problem.ts';
import { type Origin, originOf, SHARE_GROUP } from '../records/dead-letters.ts';
import { recordAt } from '../records/find-records.ts';
import type { UserSession } from '../user-session.ts';
import type { Attempt } from './attempt.ts';
import { type Outgoing, writeRecords } from './record-writer.ts';

const RESEND_MAX_BYTES = 64 * 1024 * 1024;
const NEARBY_OFFSETS_MAX = 200;

type Refused = NonNullable<Problem['refused']>;

/** All records are encoded before the first is written. */
export async function produceRecords(
  session: UserSession,
  request: Produce,
  attempt: Attempt,
): Promise<{ written: RecordPlace[] }> {
  const { topic, records } = request;
  const [keys, values] = [await encoded(session, request, 'key'), await encoded(session, request, 'value')];
  const outgoing = records.map(({ partition, headers = [] }, index) => ({
    topic,
    partition,
    key: keys[index]!,
    value: values[index]!,
    headers: headers.map(header => ({ key: header.key, value: bytesOf(header.value) })),
  }));
  return await writeRecords(session, attempt, outgoing);
}

/** The encoder of the schema that the request names; `undefined` if it names none. */
async function chosenEncoder(
  session: UserSession,
  request: Produce,
  part: 'key' | 'value',
): Promise<PartEncoder | undefined> {
  const id = request[`${part}Schema`];
  if (id === undefined) return undefined;
  // A misfit names fields of the schema, which only a user who may describe the topic may learn.
  await topicNamed(session, request.topic);
  const encoder = await (await session.decoders(request.topic)).encoderIfAny(request.topic, part);
  if (encoder?.latest.id === id) return encoder;
  throw new ProblemError(
    'stale-preview',
    `Schema ${id} is not the latest for the ${part}s of ${request.topic}. Nothing was written.`,
    'Look at the present schema, and try again.',
  );
}

/** The keys, or the values, of all records. */
async function encoded(session: UserSession, request: Produce, part: 'key' | 'value') {
  const inputs = request.records.map(record => record[part] ?? null);
  const encoder = await chosenEncoder(session, request, part);
  if (encoder === undefined) return inputs.map(bytesOf);
  const texts = inputs.filter(input => typeof input === 'string');
  const { executor } = session.settings.runtime;
  const results =
    encoder.latest.schema.format === 'json'
      ? ((await executor.run(ENCODING_TASK, [encoder, texts])) as EncodedTexts | undefined)
      : encoder.encodeTexts(texts);
  if (results === undefined)
    throw new ProblemError(
      'bad-request',
      'Nothing was written: the check takes too long.',
      'Send fewer records.',
    );
  return inputs.map((input, index) => {
    if (typeof input !== 'string') return bytesOf(input);
    const result = results.shift()!;
    if (typeof result !== 'string') return Buffer.from(result);
    const place = inputs.length === 1 ? '' : `. In records[${index}]`;
    throw new ProblemError('bad-request', `Nothing was written${place}: ${result}.`);
  });
}

function bytesOf(input: InputBytes): Buffer | null {
  if (input === null) return null;
  return typeof input === 'string' ? Buffer.from(input) : Buffer.from(input.base64, 'base64');
}

/** All records are read before the first is written. The bytes never pass through the browser. */
export async function resendRecords(
  session: UserSession,
  { topic, records, to }: Resend,
  attempt: Attempt,
): Promise<{ written: RecordPlace[] }> {
  const outgoing: Outgoing[] = [];
  let bytes = 0;
  const nearby = await nearbyRecords(session, topic, records);
  const read = async (place: Resend['records'][number]): Promise<Outgoing> => {
    const name = `The record at offset ${place.offset} of partition ${place.partition}`;
    const record =
      nearby.get(`${place.partition} ${place.offset}`) ??
      (await committedAt(session, { topic, ...place }, name));
    return to === 'origin'
      ? { ...(await returned(session, record, name)), name }
      : { ...contentOf(record), ...(to ?? { topic, partition: record.partition }), name };
  };
  const refused: Refused = [];
  let failure: ProblemError | undefined;
  for (const [index, place] of records.entries()) {
    const next = await read(place).catch((error: unknown) => {
      if (!(error instanceof ProblemError)) throw error;
      refused.push({ index, reason: error.message });
      failure ??= error;
      failure.problem.refused = refused;
    });
    if (!next) continue;
    bytes += sizeOf(next);
    if (bytes > RESEND_MAX_BYTES) throw wrong('records', `at most ${RESEND_MAX_BYTES} bytes together`);
    outgoing.push(next);
  }
  if (failure !== undefined) throw failure;
  const { id } = await topicNamed(session, topic);
  const way = to === undefined ? 'same' : to === 'origin' ? to : 'other';
  const marks = records.map(
    ({ partition, offset }, index): ResentRecord => ({
      partition,
      offset,
      way,
      to: outgoing[index]!.topic,
      isWritten: false,
    }),
  );
  if (marks.some((mark, index) => records[index]!.isFirst && session.resent.has(id, mark))) {
    throw new ProblemError(
      'stale-preview',
      'Some of these records have been sent meanwhile, perhaps in another tab. This request has sent none.',
      'Close the dialog, and open it again to see which are left.',
    );
  }
  return await writeRecords(session, attempt, outgoing, (index, state) => {
    const mark = marks[index]!;
    if (state === 'refused') session.resent.withdraw(id, mark);
    else session.resent.note(id, state === 'written' ? { ...mark, isWritten: true } : mark);
  });
}

export async function resentRecords(
  session: UserSession,
  { topic }: { topic: string },
): Promise<{ records: ResentRecord[] }> {
  return { records: session.resent.of((await topicNamed(session, topic)).id) };
}

/** The copy of an aborted record would be committed. `name` names the record. */
async function committedAt(session: UserSession, place: RecordPlace, name: string): Promise<ReadRecord> {
  const { record, isCommitted } = await recordAt(session, place);
  if (isCommitted) return record;
  throw new ProblemError(
    'bad-request',
    `${name} is aborted, or an open transaction holds it back.`,
    'Leave this record out, or send it when the transaction has committed.',
  );
}

/** Reads the committed records that lie close together with one search for each partition. The keys are `partition offset`. */
async function nearbyRecords(
  { client, settings }: UserSession,
  topic: string,
  places: Resend['records'],
): Promise<Map<string, ReadRecord>> {
  const found = new Map<string, ReadRecord>();
  let bytes = 0;
  for (const [partition, own] of Map.groupBy(places, place => place.partition)) {
    const offsets = own.map(({ offset }) => parseInt64(offset)!);
    const [fromOffset, toOffset] = [offsets.reduce(min64), offsets.reduce(max64)];
    if (diff64(toOffset, fromOffset) > NEARBY_OFFSETS_MAX) continue;
    for await (const event of search(client, settings.decoders, {
      topic,
      partitions: [partition],
      fromOffset,
      toOffset,
    })) {
      if (event.type !== 'hit' || !offsets.includes(event.record.offset)) continue;
      bytes += sizeOf(event.record);
      if (bytes > RESEND_MAX_BYTES) return found;
      found.set(`${partition} ${event.record.offset}`, { ...event.record, ...contentOf(event.record) });
    }
  }
  return found;
}

function sizeOf({ key, value, headers = [] }: Pick<RecordInput, 'key' | 'value' | 'headers'>): number {
  return [key, value, ...headers.map(each => each.value)].reduce((sum, part) => sum + (part?.length ?? 0), 0);
}

/** Copies the bytes, which would otherwise keep the memory of their whole fetch. */
function contentOf({ key, value, headers }: ReadRecord) {
  const copy = (bytes: Buffer | null): Buffer | null => bytes && Buffer.from(bytes);
  return {
    key: copy(key),
    value: copy(value),
    headers: headers.map(each => ({ key: each.key, value: copy(each.value) })),
  };
}

/** The record that has become a dead letter, addressed to its origin. */
async function returned(session: UserSession, letter: ReadRecord, name: string): Promise<Outgoing> {
  const origin = originOf(letter);
  if (origin === undefined) {
    throw new ProblemError(
      'bad-request',
      `${name} has no header that names its origin.`,
      'Name the topic to send it to.',
    );
  }
  const { topic, partition, writer } = origin;
  const { id } = await checkedOrigin(session, name, origin);
  const original = writer === SHARE_GROUP ? await originalOf(session, letter, origin, id) : undefined;
  if (original !== undefined) return { ...contentOf(original), topic, partition };
  if (writer === SHARE_GROUP && !hasCopy(letter)) {
    throw new ProblemError(
      'not-found',
      `${name} holds no copy, and its original in ${topic} cannot be read.`,
      'If the group names a dead-letter topic and has errors.deadletterqueue.copy.record.enable=true, later dead letters hold the key, the value and the headers.',
    );
  }
  const content = contentOf(letter);
  return {
    ...content,
    headers: content.headers.filter(({ key }) => !writer.added.test(key)),
    topic,
    partition,
  };
}

/** Anybody who may write a dead letter can name any origin in it. `name` names the letter. */
async function checkedOrigin(session: UserSession, name: string, { topic, partition = 0 }: Origin) {
  const found = await orRefusal(session.cached(`origin ${topic}`, () => topicNamed(session, topic)));
  const refusal = (code: Problem['code'], reason: string): ProblemError =>
    new ProblemError(
      code,
      `${name} cannot go back to ${topic}. ${reason}`,
      'Leave this record out, or name the topic to send it to.',
    );
  if (found instanceof KafkaError) {
    const { code, message } = problemOf(found);
    throw code === 'not-found' || code === 'denied' ? refusal(code, message) : found;
  }
  if (found.isInternal || topic === SCHEMAS_TOPIC)
    throw refusal('bad-request', 'The cluster keeps its own state in that topic.');
  if (partition >= found.partitions.length)
    throw refusal('bad-request', `That topic has no partition ${partition}.`);
  return found;
}

/** Reads the original of a share group's dead letter, which may lack its headers. A newer topic may have its name. */
async function originalOf(
  session: UserSession,
  letter: ReadRecord,
  { topic, topicId, partition, offset }: Origin,
  presentTopicId: string,
): Promise<ReadRecord | undefined> {
  if (partition === undefined || offset === undefined) return undefined;
  const record = (
    await ifGiven(readRecord(session.client, session.settings.decoders, { topic, partition, offset }))
  )?.record;
  if (record === undefined) return undefined;
  if (topicId !== undefined) return topicId === presentTopicId ? record : undefined;
  const isSame = (a: Buffer | null, b: Buffer | null): boolean =>
    a === null || b === null ? a === b : a.equals(b);
  const isOriginal = hasCopy(letter)
    ? isSame(record.key, letter.key) && isSame(record.value, letter.value)
    : record.timestamp <= letter.timestamp;
  return isOriginal ? record : undefined;
}

function hasCopy({ key, value, headers }: ReadRecord): boolean {
  return key !== null || value !== null || headers.some(each => !SHARE_GROUP.added.test(each.key));
}
