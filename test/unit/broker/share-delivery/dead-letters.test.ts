import { beforeEach, describe, expect, it } from 'vitest';
import { CompressionType } from '../../../../src/common/compression/compression-type.ts';
import { Errors, KafkaError } from '../../../../src/common/protocol/errors.ts';
import { AcknowledgeType } from '../../../../src/broker/share-delivery/record-state.ts';
import type { RecordHeader } from '../../../../src/common/record/record.ts';
import { RecordBatch } from '../../../../src/common/record/record-batch.ts';
import { RecordBatchBuilder } from '../../../../src/common/record/record-batch-builder.ts';
import { FLAWS, unreadableBatch } from '../../../support/records/unreadable-batches.ts';
import { GROUP, PARTITION, ShareWorld, type TestMember, TOPIC_ID } from './share-harness.ts';

const { ACCEPT, REJECT } = AcknowledgeType;
const TOPIC = { partitionCount: 2, isEnabled: true, maxMessageBytes: 1_000_000 };
const COPIES = 'errors.deadletterqueue.copy.record.enable';
const TOPIC_NAME = 'errors.deadletterqueue.topic.name';
/** Longer than the longest pause between two attempts, ms. */
const RETRY_MS = 30_000;

let world: ShareWorld;
let ann: TestMember;

beforeEach(() => {
  world = new ShareWorld();
  ann = world.member('ann');
  world.config.set(TOPIC_NAME, 'dlq.t');
  world.deadLetters.topics.set('dlq.t', TOPIC);
});

const stored = () => world.persister.state(GROUP, TOPIC_ID);
const values = () => world.deadLetters.records.map(({ value }) => value);
const offsets = () => world.deadLetters.records.map(({ headers }) => Number(headers['__dlq.errors.offset']));
const waiting = () => [...world.manager.waitingDeadLetters()].map(({ count }) => count);
const lost = () => [...world.manager.lostDeadLetters()];
const warnings = () =>
  world.logger.entries.filter(({ level }) => level === 'warn').map(({ fields }) => String(fields.reason));

async function rejectAll(): Promise<void> {
  await ann.fetch({ maxBytes: 50_000_000 });
  await ann.acknowledge(REJECT, 0, world.log.endOffset - 1);
  await world.runtime.settle();
}

describe('dead letters', () => {
  it('are written with their origin, then the record is archived', async () => {
    world.log.append(['a', 'b']);
    await ann.fetch();
    await ann.acknowledge(ACCEPT, 0);
    await ann.acknowledge(REJECT, 1);
    await world.runtime.settle();
    expect(world.deadLetters.records).toEqual([
      {
        topic: 'dlq.t',
        partition: 0,
        key: null,
        value: null,
        headers: {
          '__dlq.errors.topic': 't',
          '__dlq.errors.partition': '0',
          '__dlq.errors.offset': '1',
          '__dlq.errors.group': GROUP,
          '__dlq.errors.delivery.count': '1',
          '__dlq.errors.message': 'Offset rejected by client.',
        },
      },
    ]);
    expect(stored()?.startOffset).toBe(2);
  });

  it('are copies if the group wants it', async () => {
    world.config.set('errors.deadletterqueue.copy.record.enable', 'true');
    world.log.append(['a', 'b'], { compression: CompressionType.GZIP });
    await ann.fetch();
    await ann.acknowledge(REJECT, 1);
    await world.runtime.settle();
    expect(world.deadLetters.records.map(({ value }) => value)).toEqual(['b']);
  });
});

describe('a group that names no dead-letter topic', () => {
  beforeEach(() => {
    world.config.delete(TOPIC_NAME);
    world.log.append(['k=secret']);
  });

  it.each(['dlq.', 'dead-'])('has its letters in %sshare-groups, and never with content', async prefix => {
    world.deadLetters.namePrefix = prefix;
    world.config.set(COPIES, 'true');
    await rejectAll();
    const headers = { '__dlq.errors.topic.id': TOPIC_ID, '__dlq.errors.group': GROUP };
    const topic = `${prefix}share-groups`;
    expect(world.deadLetters.records).toMatchObject([{ topic, key: null, value: null, headers }]);
    expect([offsets(), stored()?.startOffset]).toEqual([[0], 1]);
    expect(world.logger.messages('warn')).toEqual([expect.stringContaining('has given up records')]);
  });

  it('waits for the topic if the operator has forbidden to create it', async () => {
    world.deadLetters.createsTopics = false;
    await rejectAll();
    expect([waiting(), warnings()[0]]).toEqual([[1], expect.stringContaining('does not exist')]);
    await world.deadLetters.create('dlq.share-groups');
    await world.runtime.pass(RETRY_MS);
    expect(offsets()).toEqual([0]);
  });

  it('writes no letter about a letter of the default topic', async () => {
    const partition = { ...PARTITION, topic: 'dlq.share-groups' };
    const params = { maxWaitMs: 500, minBytes: 1, maxBytes: 1_000, maxRecords: 1, batchSize: 1 };
    ann.join();
    world.manager.fetch(GROUP, { ...params, memberId: 'ann', isStrict: false }, [partition], () => {});
    await world.runtime.settle();
    await ann.acknowledge(REJECT, 0);
    await world.runtime.settle();
    expect([offsets(), waiting(), await ann.fetch()]).toEqual([[], [], []]);
  });

  it('stores no state ARCHIVING below share.version 2, so the next leader delivers the record again', async () => {
    world.storesArchiving = false;
    world.deadLetters.errorOf = () => Errors.NOT_ENOUGH_REPLICAS;
    await rejectAll();
    expect(await ann.fetch()).toEqual([]);
    world.log.elect();
    await world.runtime.settle();
    world.deadLetters.errorOf = () => Errors.NONE;
    expect(await ann.fetch()).toEqual(['0:secret:2']);
    await ann.acknowledge(REJECT, 0);
    await world.runtime.settle();
    expect([offsets(), stored()?.startOffset]).toEqual([[0], 1]);
  });
});

describe('copies in dead letters', () => {
  beforeEach(() => world.config.set(COPIES, 'true'));

  it.each(FLAWS)('of a batch that %s are empty, and key order drops none of its offsets', async flaw => {
    world.config.set('share.key.order.enable', 'true');
    world.log.add(unreadableBatch(flaw, 1_700_000_000_000));
    world.log.append(['k0=a']);
    const fetch = ann.begin();
    await world.runtime.settle();
    expect(fetch.result![0]!.acquired).toMatchObject([{ firstOffset: 0, lastOffset: 3 }]);
    expect(world.log.unreadable.splice(0)).toMatchObject([{ firstOffset: 0, lastOffset: 2 }]);
    await ann.acknowledge(REJECT, 0, 3);
    await world.runtime.settle();
    expect([offsets(), values()]).toEqual([
      [0, 1, 2, 3],
      [null, null, null, 'a'],
    ]);
    expect(world.log.unreadable).toMatchObject([{ firstOffset: 0, lastOffset: 2 }]);
    expect([lost().length, stored()?.startOffset]).toEqual([1, 4]);
  });

  it('have key and value behind the first MiB', async () => {
    world.deadLetters.topics.set('dlq.t', { ...TOPIC, maxMessageBytes: 10_000_000 });
    for (let i = 0; i < 30; i++) world.log.append([`k${i}=${'x'.repeat(100_000)}`]);
    await rejectAll();
    expect(world.deadLetters.records.map(({ key, value }) => [key, value?.length])).toEqual(
      Array.from({ length: 30 }, (_, i) => [`k${i}`, 100_000]),
    );
    expect(stored()?.startOffset).toBe(30);
  });

  it('are whole if one compressed batch holds several MiB', async () => {
    const records = Array.from({ length: 30 }, (_, i) => String(i).padEnd(100_000));
    world.log.append(records, { compression: CompressionType.GZIP });
    await rejectAll();
    expect(values().map(value => [Number(value), value?.length])).toEqual(
      records.map((_, i) => [i, 100_000]),
    );
  });

  it('need few reads and writes for every second of 2,000 records', async () => {
    const records = Array.from({ length: 2_000 }, (_, i) => String(i).padEnd(400));
    world.log.append(records);
    await ann.fetch();
    world.log.readCount = 0;
    const acknowledgeTypes = records.map((_, i) => (i % 2 === 0 ? REJECT : ACCEPT));
    await world.manager.acknowledge(GROUP, 'ann', PARTITION, [
      { firstOffset: 0, lastOffset: 1_999, acknowledgeTypes },
    ]);
    await world.runtime.settle();
    expect(values()).toEqual(records.filter((_, i) => i % 2 === 0));
    expect(world.log.readCount).toBeLessThan(5);
    expect(world.persister.writeCount).toBeLessThan(8);
  });

  it('wait while the log cannot be read', async () => {
    world.log.append(['a']);
    await ann.fetch();
    world.log.failure = new KafkaError(Errors.KAFKA_STORAGE_ERROR);
    await ann.acknowledge(REJECT, 0);
    await world.runtime.settle();
    expect(values()).toEqual([]);
    world.log.failure = undefined;
    await world.runtime.pass(RETRY_MS);
    expect(values()).toEqual(['a']);
  });

  it('are left out only for records that are deleted or corrupt, with a warning', async () => {
    for (const value of ['deleted', 'a', 'corrupt', 'b']) world.log.append([value]);
    await ann.fetch();
    world.log.startOffset = 1;
    world.log.batches[2]!.bytes.fill(0, 66);
    await ann.acknowledge(REJECT, 0, 3);
    await world.runtime.settle();
    expect(values()).toEqual([null, 'a', null, 'b']);
    expect(world.logger.messages('warn')).toEqual([expect.stringContaining('without key and value')]);
    expect(lost()).toEqual([{ groupId: GROUP, topic: 't', count: 2 }]);
  });

  it.each([
    ['a larger limit', () => world.deadLetters.topics.set('dlq.t', TOPIC), 5_000],
    ['no copies', () => world.config.set(COPIES, 'false'), undefined],
  ])('that are too large wait alone, until there is %s', async (_name, remedy, length) => {
    world.deadLetters.topics.set('dlq.t', { ...TOPIC, maxMessageBytes: 2_000 });
    world.log.append(['a', 'x'.repeat(5_000), 'b', 'c']);
    await rejectAll();
    expect(values()).toEqual(['a', 'b', 'c']);
    expect([stored()?.startOffset, waiting()]).toEqual([1, [1]]);
    expect(warnings()).toEqual([expect.stringContaining('max.message.bytes')]);
    world.log.readCount = 0;
    await world.runtime.pass(RETRY_MS);
    expect(world.log.readCount).toBe(0);
    remedy();
    await world.runtime.pass(RETRY_MS);
    expect([offsets(), values()[3]?.length]).toEqual([[0, 2, 3, 1], length]);
    expect([stored()?.startOffset, waiting()]).toEqual([4, []]);
  });

  it('that the topic refuses do not hold up the others', async () => {
    world.deadLetters.errorOf = batch =>
      [...batch.records()].some(({ key }) => key === null) ? Errors.INVALID_RECORD : Errors.NONE;
    world.log.append(['k=a', 'k=b', 'no key', 'k=c', 'k=d']);
    await rejectAll();
    expect([values(), waiting()]).toEqual([['a', 'b', 'c', 'd'], [1]]);
  });
});

describe('the headers of a record', () => {
  const header = (key: string, value: string | null): RecordHeader => ({
    key,
    value: value === null ? null : Buffer.from(value),
  });
  const OWN = ['topic', 'partition', 'offset', 'group', 'delivery.count', 'message'].map(
    name => `__dlq.errors.${name}`,
  );
  let batches: RecordBatch[];
  const letters = () => batches.flatMap(batch => Array.from(batch.records(), ({ headers }) => headers));

  function batchWith(
    headers: readonly RecordHeader[],
    compression: CompressionType = CompressionType.NONE,
  ): Buffer {
    const builder = new RecordBatchBuilder({ baseOffset: world.log.endOffset, compression });
    return builder.append({ timestamp: 1, key: null, value: null, headers }).build();
  }

  beforeEach(() => {
    world.config.set(COPIES, 'true');
    batches = [];
    world.deadLetters.errorOf = batch => {
      batches.push(batch);
      return Errors.NONE;
    };
  });

  it.each([CompressionType.NONE, CompressionType.GZIP])(
    'come first in its letter, but for those that the letter has itself (codec %i)',
    async compression => {
      const kept = [
        header('a', '1'),
        header('null', null),
        header('', ''),
        header('a', '2'),
        header('__dlq.errors.more', 'é'),
      ];
      const [topic, group] = [header(OWN[0]!, 'older'), header(OWN[3]!, null)];
      world.log.add(
        batchWith([topic, ...kept.slice(0, 2), group, topic, ...kept.slice(2), group], compression),
      );
      await rejectAll();
      const [letter = []] = letters();
      expect(letter.slice(0, kept.length)).toEqual(kept);
      expect(letter.slice(kept.length).map(({ key }) => key)).toEqual(OWN);
      expect(letter[kept.length]).toEqual(header(OWN[0]!, 't'));
    },
  );

  it('are not in a letter without a copy', async () => {
    world.config.set(COPIES, 'false');
    world.log.add(batchWith([header('secret', 'x')]));
    await rejectAll();
    expect(letters().map(each => each.map(({ key }) => key))).toEqual([OWN]);
  });

  it('do not grow if its letter dies again', async () => {
    world.log.add(batchWith([header('trace', '7')]));
    await rejectAll();
    world.log.add(batchWith(letters()[0]!));
    await ann.fetch();
    await ann.acknowledge(REJECT, 1);
    await world.runtime.settle();
    expect(letters().map(each => each.map(({ key }) => key))).toEqual(Array(2).fill(['trace', ...OWN]));
    expect(offsets()).toEqual([0, 1]);
  });

  it('keep a name that is no UTF-8, and get the usual form of a null value', async () => {
    const bytes = batchWith([header('k', null)]);
    // The name becomes 0xff, and the length of the value -2.
    bytes.set([0xff, 3], bytes.length - 2);
    new RecordBatch(bytes).updateCrc();
    world.log.add(bytes);
    await rejectAll();
    expect(batches[0]!.bytes.includes(Buffer.from([2, 0xff, 1]))).toBe(true);
    expect(letters()[0]).toHaveLength(1 + OWN.length);
  });

  it('count for the size of its letter, which waits for the limit that the warning names', async () => {
    world.deadLetters.topics.set('dlq.t', { ...TOPIC, maxMessageBytes: 2_000 });
    const large = header('large', 'x'.repeat(1_900));
    for (const headers of [[large], [header('a', 'x'.repeat(900))], [header('b', 'x'.repeat(900))]])
      world.log.add(batchWith(headers));
    await rejectAll();
    expect([offsets(), waiting()]).toEqual([[1, 2], [1]]);
    const maxMessageBytes = Number(/max.message.bytes to (\d+)/.exec(warnings()[0]!)![1]);
    world.deadLetters.topics.set('dlq.t', { ...TOPIC, maxMessageBytes });
    await world.runtime.pass(RETRY_MS);
    expect([letters()[2]![0], batches.at(-1)!.sizeInBytes]).toEqual([large, maxMessageBytes]);
  });
});

describe('a dead letter whose topic is missing', () => {
  beforeEach(async () => {
    world.config.set(COPIES, 'true');
    world.deadLetters.topics.clear();
    world.log.append(['a']);
    await rejectAll();
  });

  it.each([
    ['the topic is created', () => world.deadLetters.topics.set('dlq.t', TOPIC), ['a']],
    ['the broker may create it', () => Object.assign(world.deadLetters, { createsTopics: true }), ['a']],
    ['the group has no dead-letter topic', () => world.config.set(TOPIC_NAME, ''), []],
    ['the group names no topic', () => world.config.delete(TOPIC_NAME), [null]],
  ])('waits until %s, also without members', async (_name, remedy, letters) => {
    await ann.leave();
    for (let i = 0; i < 20; i++) await world.runtime.pass(RETRY_MS);
    expect([stored()?.startOffset, waiting()]).toEqual([0, [1]]);
    expect(warnings()[0]).toContain('does not exist');
    remedy();
    await world.runtime.pass(RETRY_MS);
    expect([values(), stored()?.startOffset, world.manager.partitionCount]).toEqual([letters, 1, 0]);
  });

  it('does not keep later records from members', async () => {
    world.log.append(['b']);
    expect(await ann.fetch()).toEqual(['1:b']);
  });

  it('is written by the next leader', async () => {
    world.log.leaderEpoch! += 2;
    world.log.tell('role');
    await world.runtime.settle();
    expect(world.runtime.pendingTimers).toBe(0);
    world.deadLetters.topics.set('dlq.t', TOPIC);
    expect(await ann.fetch()).toEqual([]);
    expect(values()).toEqual(['a']);
  });

  it('ends with its group', async () => {
    await ann.leave();
    world.persister.states.clear();
    for (let i = 0; i < 2; i++) await world.runtime.pass(RETRY_MS);
    expect([world.manager.partitionCount, world.runtime.pendingTimers]).toEqual([0, 0]);
  });

  it.each([
    ['at the next attempt', () => world.runtime.pass(RETRY_MS)],
    [
      'if the leader changes before that',
      async () => {
        await ann.fetch();
        world.log.elect();
        await world.runtime.settle();
      },
    ],
  ])('is named and counted as lost when the log deletes its record, %s', async (_name, proceed) => {
    world.log.append(['b', 'c']);
    await ann.fetch();
    await ann.acknowledge(REJECT, 1, 2);
    world.log.startOffset = 2;
    await proceed();
    const losses = world.logger.entries.filter(({ message }) => message.includes('lost'));
    expect(losses.map(({ fields }) => fields)).toMatchObject([
      { group: GROUP, topic: 't', partition: 0, count: 2, offsets: '0-1' },
    ]);
    expect(lost()).toEqual([{ groupId: GROUP, topic: 't', count: 2 }]);
  });

  it('ends with a warning when the log deletes its record', async () => {
    world.log.startOffset = 1;
    await ann.leave();
    await world.runtime.pass(RETRY_MS);
    expect(world.logger.messages('warn').join()).toContain('deleted');
    expect(world.manager.partitionCount).toBe(0);
  });
});
