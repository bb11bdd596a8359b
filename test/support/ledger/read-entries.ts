import { EARLIEST, LATEST, positionsAt } from '../../../src/common/client/cluster/list-offsets.ts';
import { TopicLeaders } from '../../../src/common/client/cluster/topic-leaders.ts';
import { RecordReader } from '../../../src/common/client/consumer/record-reader.ts';
import { clientAt } from '../records/searching.ts';
import { until } from '../runner/until.ts';
import type { Entry } from './entries.ts';

/** Reads a topic from its start to its present end with Odradek's client. No transaction may stay open. */
export async function readEntries(
  bootstrap: string,
  topic: string,
  isolation: 'read_committed' | 'read_uncommitted' = 'read_committed',
): Promise<Entry[]> {
  const client = clientAt(bootstrap);
  try {
    const leaders = new TopicLeaders(client, [topic]);
    await leaders.refresh();
    const ends = await positionsAt(client, leaders.partitions, LATEST);
    const starts = await positionsAt(client, leaders.partitions, EARLIEST);
    const reader = new RecordReader(client, starts, { onlyCommitted: isolation === 'read_committed' });
    const entries: Entry[] = [];
    const unread = async () => {
      for (const { partition, offset, key, value } of await reader.poll(50))
        entries.push({
          partition,
          offset: Number(offset),
          key: key?.toString(),
          value: value?.toString() ?? null,
        });
      return reader.next
        .map(({ partition, offset }) => ({ partition, offset, end: ends[partition]!.offset }))
        .filter(({ offset, end }) => offset < end);
    };
    await until(`${topic} is read to its end, which an open transaction prevents`, unread, {
      holds: partitions => partitions.length === 0,
    });
    return entries;
  } finally {
    client.close();
  }
}
