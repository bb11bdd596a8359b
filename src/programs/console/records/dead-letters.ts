import { type Offset, parseInt64 } from '../../../common/base/int64.ts';
import type { KafkaRecord } from '../../../common/record/record.ts';
import { headerNumber } from '../../search/header-numbers.ts';

/** A kind of program that writes dead letters. */
export interface LetterWriter {
  /** It names the origin in the headers `topic`, `partition` and `offset` after this prefix. */
  readonly prefix: string;
  /** Matches the names of all headers that it adds to describe the failure. */
  readonly added: RegExp;
}

/** A share group's dead letter may lack the original's key, value and headers. In Apache Kafka 4.4.0 it never has the headers. */
export const SHARE_GROUP: LetterWriter = { prefix: '__dlq.errors.', added: /^__dlq\.errors\./ };

const WRITERS: readonly LetterWriter[] = [
  SHARE_GROUP,
  { prefix: '__connect.errors.', added: /^__connect\.errors\./ },
  { prefix: '__streams.errors.', added: /^__streams\.errors\./ },
  // Spring Kafka's DeadLetterPublishingRecoverer.
  { prefix: 'kafka_dlt-original-', added: /^(kafka_dlt-|springDeserializerException)/ },
  // Spring Kafka's retry topics. A record that kept its count of attempts would get no further retries.
  {
    prefix: 'kafka_original-',
    added: /^(kafka_(original|(key-)?exception|dlt)-|retry_topic-|springDeserializerException)/,
  },
];

export interface Origin {
  readonly writer: LetterWriter;
  readonly topic: string;
  /** Only the letters in the default dead-letter topic of share groups have it. */
  readonly topicId: string | undefined;
  readonly partition: number | undefined;
  readonly offset: Offset | undefined;
}

/**
 * The place that a dead letter's headers name; `undefined` for any other record. A record that has failed several times
 * may name several places. The last one counts, where it has failed last.
 */
export function originOf({ headers }: Pick<KafkaRecord, 'headers'>): Origin | undefined {
  const writerOf = (key: string | undefined) => WRITERS.find(({ prefix }) => key === `${prefix}topic`);
  const writer = writerOf(headers.findLast(({ key }) => key.endsWith('topic') && writerOf(key))?.key);
  if (writer === undefined) return undefined;
  const read = (name: string): string => {
    const header = headers.findLast(({ key }) => key === writer.prefix + name);
    return (header && (headerNumber(header) ?? header.value?.toString('utf8', 0, 250))) ?? '';
  };
  const topic = read('topic');
  if (!/^[\w.-]{1,249}$/.test(topic)) return undefined;
  const offset = parseInt64(read('offset'));
  return {
    writer,
    topic,
    topicId: read('topic.id') || undefined,
    partition: /^\d{1,9}$/.test(read('partition')) ? Number(read('partition')) : undefined,
    offset: offset !== undefined && offset >= 0 ? offset : undefined,
  };
}
