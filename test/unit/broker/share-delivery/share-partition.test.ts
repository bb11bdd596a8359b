import { beforeEach, describe, expect, it, vi } from 'vitest';
import { CompressionType } from '../../../../src/common/compression/compression-type.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { batchesOf } from '../../../../src/common/record/record-batch.ts';
import type { ShareFetchParams } from '../../../../src/broker/share-delivery/share-fetch.ts';
import { AcknowledgeType } from '../../../../src/broker/share-delivery/record-state.ts';
import { GROUP, recordsOf, ShareWorld, type TestMember, TOPIC_ID } from './share-harness.ts';

const { ACCEPT } = AcknowledgeType;

let world: ShareWorld;
let ann: TestMember;
let ben: TestMember;

beforeEach(() => {
  world = new ShareWorld();
  ann = world.member('ann');
  ben = world.member('ben');
});

function reset(startOffset: number, stateEpoch: number) {
  const partitions = [{ partition: 0, stateEpoch, startOffset }];
  return world.persister.initialize({ groupId: GROUP, topics: [{ topicId: TOPIC_ID, partitions }] });
}

async function unload(member: TestMember): Promise<void> {
  await member.leave();
  await world.runtime.settle();
  expect(world.manager.partitionCount).toBe(0);
}

describe('a stored state that covers lost records', () => {
  beforeEach(async () => {
    for (const value of 'abcdef') world.log.append([value]);
    await ann.fetch();
  });

  it('does not skip records that are written between two loads', async () => {
    await ann.acknowledge(ACCEPT, 0, 5);
    await unload(ann);
    world.log.loseFrom(2);
    expect(await ann.fetch()).toEqual([]);
    await unload(ann);
    for (const value of 'uvwxyz') world.log.append([value]);
    expect(await ann.fetch()).toEqual(['2:u', '3:v', '4:w', '5:x', '6:y', '7:z']);
  });

  it('does not skip records that the new leader took before the first load', async () => {
    await ann.acknowledge(ACCEPT, 0, 5);
    await unload(ann);
    world.log.loseFrom(2);
    world.log.append(['x']);
    expect(await ann.fetch()).toEqual(['2:x']);
  });

  it.each([0, 2])(
    'does not skip records if the log has grown past the state after a loss from %i on',
    async from => {
      await ann.acknowledge(ACCEPT, 0, 5);
      await unload(ann);
      world.log.loseFrom(from);
      for (const value of 'stuvwxyz') world.log.append([value]);
      expect(await ann.fetch()).toEqual([...'stuvwxyz'].map((value, at) => `${from + at}:${value}`));
    },
  );

  it('is not suspected when the same leader has delivered records of its next epoch', async () => {
    await ann.acknowledge(ACCEPT, 0, 5);
    world.log.epochs.push({ epoch: ++world.log.leaderEpoch!, startOffset: 6 });
    world.log.tell('role');
    world.log.append(['g']);
    expect(await ann.fetch()).toEqual(['6:g']);
    await ann.acknowledge(ACCEPT, 6);
    await unload(ann);
    world.log.elect();
    world.log.append(['h']);
    expect(await ann.fetch()).toEqual(['7:h']);
  });

  it('is not suspected after a reset to a record of a later leader', async () => {
    await unload(ann);
    world.log.elect();
    for (const value of 'gh') world.log.append([value]);
    await reset(7, 1);
    expect(await ann.fetch()).toEqual(['7:h']);
  });

  it('does not skip records after a reset that the loss has overtaken', async () => {
    await unload(ann);
    await reset(6, 1);
    world.log.loseFrom(5);
    for (const value of 'xy') world.log.append([value]);
    expect(await ann.fetch()).toEqual(['5:x', '6:y']);
  });

  it('goes back to the first of two losses', async () => {
    await ann.acknowledge(ACCEPT, 0, 5);
    await unload(ann);
    world.log.loseFrom(5);
    for (const value of 'xyz') world.log.append([value]);
    world.log.loseFrom(7);
    expect(await ann.fetch()).toEqual(['5:x', '6:y']);
  });

  describe('whose leader did not read it again in its next epoch', () => {
    beforeEach(async () => {
      await ann.acknowledge(ACCEPT, 0, 5);
      await unload(ann);
      world.log.epochs.push({ epoch: ++world.log.leaderEpoch!, startOffset: 2 });
    });

    it('is not suspected after a clean election', async () => {
      world.log.elect();
      world.log.append(['g']);
      expect(await ann.fetch()).toEqual(['6:g']);
    });

    it('goes back no further than the loss', async () => {
      world.log.loseFrom(5);
      for (const value of 'xy') world.log.append([value]);
      expect(await ann.fetch()).toEqual(['5:x', '6:y']);
    });
  });

  describe('after two elections before the first load', () => {
    /** The first election loses the records from offset 2 on. Each new leader appends one record. */
    function electTwice(): void {
      world.log.loseFrom(2);
      world.log.append(['x']);
      world.log.elect();
      world.log.append(['y']);
    }

    beforeEach(async () => {
      await ann.acknowledge(ACCEPT, 0, 5);
      await unload(ann);
    });

    it('delivers the records of both leaders', async () => {
      electTwice();
      expect(await ann.fetch()).toEqual(['2:x', '3:y']);
    });

    it('delivers them also if the first attempt to store the correction fails', async () => {
      electTwice();
      world.persister.failure = Errors.NOT_COORDINATOR;
      expect(await ann.fetch()).toEqual([`error ${Errors.COORDINATOR_NOT_AVAILABLE}`]);
      world.persister.failure = Errors.NONE;
      expect(await ann.fetch()).toEqual(['2:x', '3:y']);
    });

    it('does not go back further because a reset has cleared the stored leader epoch', async () => {
      await reset(6, 1);
      electTwice();
      expect(await ann.fetch()).toEqual(['2:x', '3:y']);
    });

    it('does not try each of the thousands of epochs that an old partition has had before that reset', async () => {
      world.log.leaderEpoch = 3_000;
      world.log.elect();
      await ann.fetch();
      await unload(ann);
      await reset(6, 1);
      electTwice();
      const read = vi.spyOn(world.persister, 'read');
      expect(await ann.fetch()).toEqual(['2:x', '3:y']);
      expect(read.mock.calls.length).toBeLessThan(10);
    });
  });

  it('keeps the acknowledgements of the remaining records only', async () => {
    await ann.acknowledge(ACCEPT, 1, 5);
    await unload(ann);
    world.log.loseFrom(3);
    await ann.fetch();
    await unload(ann);
    world.log.append(['x']);
    expect(await ann.fetch()).toEqual(['0:a:3', '3:x']);
  });

  it('hands out nothing until the correction is stored', async () => {
    await ann.acknowledge(ACCEPT, 0, 5);
    await unload(ann);
    world.log.loseFrom(2);
    world.log.append(['x']);
    world.persister.failure = Errors.NOT_COORDINATOR;
    expect(await ann.fetch()).toEqual([`error ${Errors.COORDINATOR_NOT_AVAILABLE}`]);
    world.persister.failure = Errors.NONE;
    expect(await ann.fetch()).toEqual(['2:x']);
  });
});

describe('a waiting fetch ends without records', () => {
  it.each<[string, () => unknown]>([
    ['is closed', () => ann.leave()],
    ['loses its connection', () => ann.disconnect()],
    ['is replaced', () => ann.join()],
    ['gets its final request', () => world.manager.acknowledgeSession(GROUP, 'ann', -1)],
  ])('when its session %s', async (_name, end) => {
    ben.join();
    const waiting = ann.begin({ maxWaitMs: 60_000 });
    await world.runtime.settle();
    await end();
    world.log.append(['a']);
    await world.runtime.settle();
    expect(waiting.result).toEqual([]);
    expect(await ben.fetch()).toEqual(['0:a']);
  });

  it('when its session has ended before it begins', async () => {
    world.log.append(['a']);
    ann.join().disconnect();
    expect(await ann.fetch()).toEqual([]);
    expect(world.manager.partitionCount).toBe(0);
  });

  it('and leaves no partition in memory', async () => {
    ann.begin({ maxWaitMs: 60_000 });
    await world.runtime.settle();
    await unload(ann);
  });
});

describe('a reset takes effect while a session keeps the partition in memory', () => {
  beforeEach(async () => {
    await reset(0, 1);
    world.log.append(['a']);
    world.log.append(['b']);
    await ann.fetch();
    await ann.acknowledge(ACCEPT, 0, 1);
  });

  it.each([
    ['in a new state epoch', 2],
    ['in the same state epoch', 1],
  ])('for a new session, %s', async (_name, stateEpoch) => {
    await reset(1, stateEpoch);
    expect(await ben.fetch()).toEqual(['1:b']);
    await ben.acknowledge(ACCEPT, 1);
  });

  it('when it has stored a later epoch of the same leader', async () => {
    const partitions = [{ partition: 0, leaderEpoch: ++world.log.leaderEpoch! }];
    world.log.tell('role');
    await reset(1, 1);
    await world.persister.read({ groupId: GROUP, topics: [{ topicId: TOPIC_ID, partitions }] });
    expect(await ben.fetch()).toEqual(['1:b']);
  });

  it('back to the stored start offset, in the same state epoch', async () => {
    await reset(0, 1);
    expect(await ben.fetch()).toEqual(['0:a', '1:b']);
  });

  it('before records that it skips are handed out', async () => {
    world.log.append(['c']);
    world.log.append(['d']);
    await reset(3, 2);
    expect(await ben.fetch()).toEqual(['3:d']);
  });

  it('for the old session within 10 s', async () => {
    await reset(1, 2);
    await world.runtime.pass(10_000);
    expect(await ann.fetch()).toEqual(['1:b']);
  });
});

describe('a fetch that acquires a part of a batch', () => {
  const VALUE = 'v'.repeat(1_000);

  /** The acquired records, and the batches of the answer. */
  async function fetch(params: Partial<ShareFetchParams> = {}) {
    const pending = ann.begin(params);
    await world.runtime.settle();
    const results = pending.result!;
    const batches = results.flatMap(({ records = [] }) => records.flatMap(each => [...batchesOf(each)]));
    return { acquired: recordsOf(results), batches, sent: batches.flatMap(batch => [...batch.records()]) };
  }

  it.each([
    ['uncompressed', CompressionType.NONE, 900],
    ['compressed', CompressionType.GZIP, 900],
    ['compressed and large', CompressionType.GZIP, 3_000],
  ])('gets only these records with key order: %s', async (_name, compression, count) => {
    world.config.set('share.key.order.enable', 'true');
    const records = Array.from({ length: count }, (_, i) => `${i === 7 ? 'y' : 'x'}=${VALUE}`);
    world.log.append(records, { compression, producerId: 5, producerEpoch: 1, baseSequence: 10 });
    const original = [...world.log.batches[0]!.records()];
    const first = await fetch();
    expect(first.sent.map(({ offset }) => offset)).toEqual([0, 7]);
    expect(first.sent).toEqual([original[0], original[7]]);
    expect(first.batches.map(batch => [batch.isValid(), batch.lastOffset])).toEqual([[true, count - 1]]);
    await ann.acknowledge(ACCEPT, 0);
    expect((await fetch()).sent).toEqual([original[1]]);
  });

  it('gets only these records with a strict limit, if they are few', async () => {
    world.log.append(Array(100).fill(VALUE));
    expect((await fetch({ isStrict: true, maxRecords: 2 })).sent).toHaveLength(2);
    expect((await fetch({ isStrict: true, maxRecords: 90 })).sent).toHaveLength(100);
  });

  it('gets a corrupt batch unchanged, so that the consumer finds the corruption', async () => {
    world.config.set('share.key.order.enable', 'true');
    world.log.append([`x=${VALUE}`, `x=${VALUE}`]);
    const { bytes } = world.log.batches[0]!;
    bytes[100]! ^= 1;
    expect((await fetch()).batches.map(batch => batch.bytes)).toEqual([bytes]);
  });
});
