import { beforeEach, describe, expect, it } from 'vitest';
import { InFlightRecords } from '../../../../src/broker/share-delivery/in-flight-records.ts';
import { AcknowledgeType, RecordState } from '../../../../src/broker/share-delivery/record-state.ts';
import { Backoff } from '../../../../src/common/base/backoff.ts';
import { recordsOf, ShareWorld, type TestMember } from './share-harness.ts';

const { ACCEPT, RELEASE } = AcknowledgeType;

let world: ShareWorld;
let ann: TestMember;
let ben: TestMember;

beforeEach(async () => {
  world = new ShareWorld();
  ann = world.member('ann');
  ben = world.member('ben');
  world.config.delete('share.release.backoff.mode');
  world.log.append(['k=a']);
  await ann.fetch();
});

/** Expects that a waiting fetch of `member` gets `record` after exactly `ms`. */
async function expectAfter(ms: number, member: TestMember, record: string): Promise<void> {
  const fetch = member.begin({ maxWaitMs: 1_000_000 });
  await world.runtime.pass(ms - 1);
  expect(fetch.result).toBeUndefined();
  await world.runtime.pass(1);
  expect(recordsOf(fetch.result ?? [])).toEqual([record]);
}

describe('a released record', () => {
  it.each([
    ['exponential', '1000', '5000', [1_000, 2_000, 4_000, 5_000]],
    ['exponential', '700', '10', [700, 700, 700, 700]],
    ['fixed', '300', '5000', [300, 300, 300, 300]],
  ])('waits (%s, %s, %s), and is given up without a last wait', async (mode, ms, maxMs, waits) => {
    world.config.set('share.release.backoff.mode', mode);
    world.config.set('share.release.backoff.ms', ms);
    world.config.set('share.release.backoff.max.ms', maxMs);
    for (const [index, waitMs] of waits.entries()) {
      await ann.acknowledge(RELEASE, 0);
      await expectAfter(waitMs, ann, `0:a:${index + 2}`);
    }
    await ann.acknowledge(RELEASE, 0);
    await ann.leave();
    expect(world.manager.partitionCount).toBe(0);
  });

  it('lets more records pass than may be in flight, but holds the limit of unfinished ones', async () => {
    world.config.set('share.partition.max.record.locks', '3');
    await ann.acknowledge(RELEASE, 0);
    for (let offset = 1; offset <= 8; offset++) {
      world.log.append(['b']);
      expect(await ben.fetch()).toEqual([`${offset}:b`]);
      await ben.acknowledge(offset <= 6 ? ACCEPT : RELEASE, offset);
    }
    world.log.append(['c']);
    expect(await ben.fetch()).toEqual([]);
    await world.runtime.pass(1_000);
    expect(await ben.fetch()).toEqual(['0:a:2', '7:b:2', '8:b:2']);
  });

  it('holds back the later records of its key, and no others', async () => {
    world.config.set('share.key.order.enable', 'true');
    await ann.acknowledge(RELEASE, 0);
    world.log.append(['k=b', 'other=c']);
    expect(await ben.fetch()).toEqual(['2:c']);
    await expectAfter(1_000, ann, '0:a:2');
    await ann.acknowledge(ACCEPT, 0);
    expect(await ann.fetch()).toEqual(['1:b']);
  });

  it('has no timer of its own', async () => {
    world.log.append(Array.from({ length: 20 }, () => 'b'));
    await ann.fetch();
    const before = world.runtime.pendingTimers;
    for (let offset = 0; offset <= 20; offset++) {
      await ann.acknowledge(RELEASE, offset);
      await world.runtime.pass(20);
    }
    expect(world.runtime.pendingTimers).toBe(before);
  });
});

describe('a wait begins too', () => {
  it('when the lock expires', () => expectAfter(31_000, ben, '0:a:2'));

  it('when the connection of the member closes', async () => {
    ben.join();
    ann.disconnect();
    await expectAfter(1_000, ben, '0:a:2');
  });
});

describe('a wait that has begun', () => {
  beforeEach(async () => {
    await ann.acknowledge(RELEASE, 0);
    await world.runtime.pass(400);
  });

  it.each([500, 3_000])('follows a change of the back-off to %i ms', async ms => {
    world.config.set('share.release.backoff.ms', String(ms));
    await expectAfter(ms - 400, ben, '0:a:2');
  });

  it('ends when the back-off is switched off', async () => {
    world.config.set('share.release.backoff.mode', 'off');
    expect(await ben.fetch()).toEqual(['0:a:2']);
  });

  it('goes on while the group has no member', async () => {
    await ann.leave();
    await expectAfter(600, ben, '0:a:2');
  });

  it('does not begin again for a member that comes after its end', async () => {
    await ann.leave();
    await world.runtime.pass(600);
    expect(world.manager.partitionCount).toBe(0);
    expect(await ben.fetch()).toEqual(['0:a:2']);
  });

  it('begins again at a new leader, but only once', async () => {
    world.log.elect();
    await world.runtime.settle();
    expect(await ann.fetch()).toEqual([]);
    await ann.leave();
    await world.runtime.pass(999);
    expect(world.manager.partitionCount).toBe(1);
    await world.runtime.pass(1);
    expect(world.manager.partitionCount).toBe(0);
    expect(await ben.fetch()).toEqual(['0:a:2']);
  });
});

it('the state behind a waiting record is bounded', () => {
  const backoff = new Backoff(1_000, 1_000);
  const limits = { maxDeliveryCount: 5, maxInFlight: 100, hasDeadLetters: false, ordersKeys: false, backoff };
  const nextAfter = (ranges: number): number | undefined => {
    const stored = Array.from({ length: ranges }, (_, index) => {
      const state = index === 0 ? RecordState.AVAILABLE : RecordState.ACKNOWLEDGED;
      return { first: 3 * index, last: 3 * index + 2, state, deliveryCount: 1 };
    });
    const records = new InFlightRecords(0, stored, () => limits);
    records.restartWaits(0);
    return records.nextFetchOffset();
  };
  expect([nextAfter(9_999), nextAfter(10_000)]).toEqual([29_997, undefined]);
});
