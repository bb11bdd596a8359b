import { add64 } from '../../../common/base/int64.ts';
import type { WrittenBatch } from '../../../common/client/producer/partition-sender.ts';
import { RecordProducer, type RoutedRecord } from '../../../common/client/producer/record-producer.ts';
import { Errors, isRetriable, KafkaError } from '../../../common/protocol/errors.ts';
import type { RecordInput } from '../../../common/record/record.ts';
import type { Problem, RecordPlace } from '../api.ts';
import { wrong } from '../input.ts';
import { counted, orRefusal, ProblemError, problemOf } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { topicNamed } from '../views/topics.ts';
import type { Attempt } from './attempt.ts';

const RETRY_TIMEOUT_MS = 10_000;

export interface Outgoing extends Omit<RoutedRecord, 'timestamp'> {
  readonly topic: string;
  /** Names a record that is sent again. If the cluster refuses it, the other records are still written. */
  readonly name?: string;
}

/** Learns that the record at `index` is on its way, and then its result, if a broker tells that. */
type Observer = (index: number, state: 'sent' | 'written' | 'refused') => void;

/**
 * Resolves to the places of the new records, in the order of `records`. If a broker does not answer, the attempt pauses
 * with its producer, so that the broker recognizes the batch when it comes again.
 */
export async function writeRecords(
  session: UserSession,
  attempt: Attempt,
  records: readonly Outgoing[],
  observe: Observer = () => {},
): Promise<{ written: RecordPlace[] }> {
  const { client } = session;
  await checkPartitions(session, records);
  const timestamp = client.runtime.clock.wallMs();
  const stamped = records.map(record => ({ ...record, timestamp }));
  const indexes = new Map<RecordInput, number>(stamped.map((record, index) => [record, index]));
  const written: (RecordPlace | null)[] = records.map(() => null);
  const refusals = new Map<number, KafkaError>();
  const onWritten = ({ topic, partition, firstOffset, records: own }: WrittenBatch): void => {
    for (const [at, record] of own.entries()) {
      const offset = String(firstOffset < 0 ? -1 : add64(firstOffset, at));
      written[indexes.get(record)!] = { topic, partition, offset };
      observe(indexes.get(record)!, 'written');
    }
  };
  const onRefused = (record: RecordInput, error: KafkaError): void => {
    refusals.set(indexes.get(record)!, error);
    observe(indexes.get(record)!, 'refused');
  };
  const onStalled = (error: KafkaError): Promise<void> => attempt.pause({ ...problemOf(error), written });
  const maySkip = records[0]?.name !== undefined;
  attempt.mayHaveEffect = true;
  for (const [topic, own] of Map.groupBy(stamped, record => record.topic)) {
    const producer = new RecordProducer(client, topic, {
      timeoutMs: RETRY_TIMEOUT_MS,
      onWritten,
      onRefused: maySkip ? onRefused : undefined,
      onStalled: attempt.mayPause ? onStalled : undefined,
    });
    for (const record of own) observe(indexes.get(record)!, 'sent');
    const error = await orRefusal(producer.send(own));
    if (!(error instanceof KafkaError)) continue;
    const unwritten = own.filter(record => written[indexes.get(record)!] === null);
    if (!isRetriable(error.code)) for (const record of unwritten) onRefused(record, error);
    if (!maySkip || error.code !== Errors.TOPIC_AUTHORIZATION_FAILED) throw partialWrite(error, written);
  }
  const refused = records.flatMap(({ name, topic }, index) => {
    // The broker numbers the records of its batch, which are not those of the request.
    const cause = refusals.get(index)?.message.replace(/^.*?Record 0: /s, '');
    return cause === undefined ? [] : [{ index, reason: `${name} was refused by ${topic}: ${cause}` }];
  });
  const [first] = refused;
  if (first === undefined) return { written: written as RecordPlace[] };
  throw partialWrite(refusals.get(first.index)!, written, { message: first.reason, refused });
}

/** A producer would create a missing topic, and a misspelt name must not do that. */
async function checkPartitions(session: UserSession, records: readonly Outgoing[]): Promise<void> {
  for (const [topic, own] of Map.groupBy(records, record => record.topic)) {
    const { length } = (await topicNamed(session, topic)).partitions;
    if (own.some(({ partition = 0 }) => partition >= length))
      throw wrong('partition', `from 0 to ${length - 1} for topic ${topic}`);
  }
}

/** Says which records are written, so that nobody sends those again. */
function partialWrite(
  error: KafkaError,
  written: (RecordPlace | null)[],
  details: Partial<Problem> = {},
): ProblemError {
  const known = { ...problemOf(error), ...details };
  const count = written.filter(place => place !== null).length;
  const done = count === 0 ? [] : [`Written: ${count} of ${counted(written.length, 'record')}.`];
  const rest = count > 0 ? 'The others' : written.length > 1 ? 'The records' : 'The record';
  const next = isRetriable(error.code)
    ? `${rest} may have been written all the same. Look at the topic before you send anything again.`
    : known.advice;
  const failure = new ProblemError(known.code, known.message);
  Object.assign(failure.problem, known, { advice: [...done, next ?? ''].join(' ').trim() || null, written });
  return failure;
}
