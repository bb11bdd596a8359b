import { type Offset, parseInt64 } from '../../../common/base/int64.ts';
import type { KafkaRecord } from '../../../common/record/record.ts';

/** The headers of a share group's dead letter. It has none of the original's headers, and may lack key and value. */
export const SHARE_PREFIX = '__dlq.errors.';

/** Share groups, Kafka Connect and Kafka Streams write the headers `topic`, `partition` and `offset` after a prefix. */
const PREFIXES = [SHARE_PREFIX, '__connect.errors.', '__streams.errors.'];

export interface Origin {
  /** The start of the names of all headers that describe the failure. */
  readonly prefix: string;
  readonly topic: string;
  readonly partition: number | undefined;
  readonly offset: Offset | undefined;
}

/** The place that a dead letter's headers name; `undefined` for any other record. */
export function originOf({ headers }: KafkaRecord): Origin | undefined {
  for (const prefix of PREFIXES) {
    const read = (name: string): string =>
      headers.findLast(({ key }) => key === prefix + name)?.value?.toString('utf8', 0, 250) ?? '';
    const topic = read('topic');
    if (!/^[\w.-]{1,249}$/.test(topic)) continue;
    const offset = parseInt64(read('offset'));
    return {
      prefix,
      topic,
      partition: /^\d{1,9}$/.test(read('partition')) ? Number(read('partition')) : undefined,
      offset: offset !== undefined && offset >= 0 ? offset : undefined,
    };
  }
  return undefined;
}
