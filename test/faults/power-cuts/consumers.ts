import { setTimeout as sleep } from 'node:timers/promises';
import { commitOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { RecordReader } from '../../../src/common/client/consumer/record-reader.ts';
import { AcknowledgeType, ShareConsumer } from '../../../src/common/client/consumer/share-consumer.ts';
import { KafkaError } from '../../../src/common/protocol/errors.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import { type History, partitionsOf, sightingOf, TOPIC_NAMES, TOPICS, type TopicName } from './history.ts';
import type { Load } from './load.ts';

const WAIT_MS = 100;

export function startsOf(topics: readonly TopicName[]) {
  return topics.flatMap(partitionsOf).map(partition => ({ ...partition, offset: 0 }));
}

/** Adds a consumer of each isolation level. Both follow the ends of the logs, and remember what they get. */
export function addReaders(load: Load, history: History): void {
  const all = new RecordReader(load.connect(), startsOf(TOPIC_NAMES));
  load.add('the consumer with read_uncommitted', async () => {
    const records = await load.persist(() => all.poll(WAIT_MS));
    for (const record of records) history.seen[record.topic as TopicName].push(sightingOf(record));
    return records.length > 0 ? 'reads' : undefined;
  });
  const committed = new RecordReader(load.connect(), startsOf(['transactions']), { onlyCommitted: true });
  load.add('the consumer with read_committed', async () => {
    const records = await load.persist(() => committed.poll(WAIT_MS));
    for (const record of records) history.seenCommitted.push(sightingOf(record));
    return records.length > 0 ? 'reads' : undefined;
  });
}

/** Adds a client that commits each offset for another partition or group, so that no later commit hides a loss. */
export function addCommitter(load: Load, history: History, random: SimRandom): void {
  const client = load.connect();
  let count = 0;
  load.add('the committer of offsets', async () => {
    await sleep(random.below(30));
    const { partitions } = TOPICS.small;
    const [group, partition] = [`group-${Math.floor(count / partitions)}`, count % partitions];
    const offset = ++count;
    await load.persist(() => commitOffsets(client, group, [{ topic: 'small', partition, offset }]));
    history.commits.set(group, [...(history.commits.get(group) ?? []), offset]);
    return 'offset commits';
  });
}

/** Adds a member of a share group that accepts all records, and must never get an accepted one again. */
export function addShareConsumer(load: Load, history: History): void {
  const consumer = new ShareConsumer(load.connect(), 'share-group', 'shared');
  const accepted = new Set<number>();
  load.add('the share consumer', async () => {
    const records = await load.persist(() => consumer.poll(WAIT_MS));
    if (records.length === 0) return undefined;
    const offsets = records.map(({ offset }) => Number(offset));
    history.redelivered.push(...offsets.filter(offset => accepted.has(offset)));
    try {
      await consumer.acknowledge(records, AcknowledgeType.ACCEPT);
    } catch (error) {
      // The session has ended with its leader, and the records may come again.
      if (error instanceof KafkaError) return undefined;
      throw error;
    }
    for (const offset of offsets) accepted.add(offset);
    return 'share acknowledgements';
  });
}
