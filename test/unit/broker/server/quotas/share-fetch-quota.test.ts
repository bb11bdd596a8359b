import { expect, it } from 'vitest';
import {
  ClientQuotaManager,
  THROTTLE_MS_MAX,
} from '../../../../../src/broker/server/quotas/client-quota-manager.ts';
import { ShareFetchQuota } from '../../../../../src/broker/server/quotas/share-fetch-quota.ts';
import { AcknowledgeType } from '../../../../../src/broker/share-delivery/record-state.ts';
import { LimitedLogger } from '../../../../../src/common/base/logger.ts';
import { ShareWorld } from '../../share-delivery/share-harness.ts';

const BYTES_PER_SECOND = 1_000;
const CLIENT = { principal: 'User:u', clientId: 'c' };
const USER = [{ entityType: 'user', entityName: 'u' }];
const LOCK_MS = 30_000;
const SECONDS = 200;

function limited(recordBytes: number, records: number) {
  const world = new ShareWorld();
  const { runtime, logger } = world;
  const manager = new ClientQuotaManager(
    runtime.clock,
    new LimitedLogger(logger, () => runtime.nowMs, 10_000),
    {
      quota: 'consumer_byte_rate',
      window: { samples: 11, sampleMs: 1_000 },
      throttleMaxMs: THROTTLE_MS_MAX,
    },
  );
  manager.update(USER, BYTES_PER_SECOND);
  for (let i = 0; i < records; i++) world.log.append(['x'.repeat(recordBytes)]);
  const fetch = async (member: ReturnType<ShareWorld['member']>) => {
    const quota = new ShareFetchQuota(manager, CLIENT);
    const { result } = await answered(member.begin({ quota, maxBytes: manager.maxValueInWindow(CLIENT) }));
    return {
      acquired: result?.flatMap(each => each.acquired ?? []),
      throttleMs: quota.throttleTimeMs(LOCK_MS),
    };
  };
  const answered = async <T>(begun: T): Promise<T> => runtime.settle().then(() => begun);
  return { world, manager, fetch };
}

it.each([
  ['small batches', 1_000],
  ['batches that nearly fill the window', 9_000],
  ['batches that exceed the window', 20_000],
])('workers that share a quota get that rate of %s, each record once', async (_, recordBytes) => {
  const { world, fetch } = limited(recordBytes, (3 * SECONDS * BYTES_PER_SECOND) / recordBytes);
  const members = ['ann', 'ben', 'cas'].map(name => world.member(name));
  let records = 0;
  for (let second = 0; second < SECONDS; second++) {
    const turns = members.map(async member => {
      const { acquired = [], throttleMs } = await fetch(member);
      expect(throttleMs).toBeLessThanOrEqual(acquired.length > 0 ? 0 : 1_000);
      for (const { firstOffset, lastOffset, deliveryCount } of acquired) {
        expect(deliveryCount).toBe(1);
        records += Number(lastOffset) - Number(firstOffset) + 1;
        await member.acknowledge(AcknowledgeType.ACCEPT, firstOffset, lastOffset);
      }
    });
    await Promise.all(turns);
    await world.runtime.pass(1_000);
  }
  const rate = (records * world.log.batches[0]!.sizeInBytes) / SECONDS;
  expect(rate).toBeGreaterThan(0.9 * BYTES_PER_SECOND);
  // One window may be used at once, and the last batch is not paid for yet.
  expect(rate).toBeLessThan(
    BYTES_PER_SECOND + (11 * BYTES_PER_SECOND + Math.max(recordBytes, 10_000) + 100) / SECONDS,
  );
});

it('a worker is throttled by the fetches of ordinary consumers too, until the quota is raised', async () => {
  const { world, manager, fetch } = limited(100, 1);
  const ann = world.member('ann');
  manager.record(CLIENT, 50 * BYTES_PER_SECOND);
  expect(await fetch(ann)).toEqual({ acquired: [], throttleMs: 1_000 });
  expect([...manager.usages()]).toMatchObject([{ user: 'u', throttleCount: 1 }]);
  manager.update(USER, 100 * BYTES_PER_SECOND);
  expect(await fetch(ann)).toMatchObject({ acquired: [{ deliveryCount: 1 }], throttleMs: 0 });
});
