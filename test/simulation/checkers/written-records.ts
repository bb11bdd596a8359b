import { add64, type Offset } from '../../../src/common/base/int64.ts';
import type { History, PartitionKey } from './history.ts';

export const recordKey = (partition: PartitionKey, offset: Offset): string => `${partition}@${offset}`;

/** The acknowledged records of the client `writer`, with their keys. */
export function* writtenRecords(
  history: History,
  writer: string,
): Generator<{ record: string; chain: string; offset: Offset }> {
  const sends = new Map([...history.of('keyedSend')].map(send => [send.op, send]));
  for (const { op, offset, process } of history.of('keyedSent')) {
    const send = sends.get(op);
    if (process !== writer || send === undefined || offset < 0) continue;
    for (const [index, { key }] of send.records.entries()) {
      const at = add64(offset, index);
      yield { record: recordKey(send.partition, at), chain: `${send.partition} ${key}`, offset: at };
    }
  }
}
