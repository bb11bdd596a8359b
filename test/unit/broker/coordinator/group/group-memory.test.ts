import { beforeEach, expect, test } from 'vitest';
import type { LastingPart } from '../../../../../src/common/runtime/memory-part.ts';
import type { ConsumerMembers } from './consumer/consumer-members.ts';
import type { GroupHarness } from './group-harness.ts';
import { StreamsMembers } from './streams/streams-members.ts';

const REFUSED = 'COORDINATOR_NOT_AVAILABLE';

let streams: StreamsMembers;
let m: ConsumerMembers;
let h: GroupHarness;
let budget: LastingPart;

beforeEach(async () => {
  streams = await StreamsMembers.started();
  ({ m } = streams);
  ({ h } = m);
  m.topic('t', 3);
  budget = h.clock.memory.groups;
});

/** Each function fills the group `g`, and returns the function that empties it. */
const GROUPS: Record<string, () => Promise<() => Promise<unknown>>> = {
  async classic() {
    const { memberIds } = await h.stable(2);
    return () => h.leave(memberIds.map(memberId => ({ memberId })));
  },
  async consumer() {
    await m.beat('ann');
    return () => m.beat('ann', { epoch: -1 });
  },
  async streams() {
    await streams.beat('ann');
    return () => streams.beat('ann', { epoch: -1 });
  },
};

test.each(Object.keys(GROUPS))('a %s group counts while it exists, also after a failover', async type => {
  const empty = await GROUPS[type]!();
  const bytes = budget.usedBytes();
  expect(bytes).toBeGreaterThan(2_000);
  await h.failOver();
  expect(budget.usedBytes() / bytes).toBeCloseTo(1, 0);
  await empty();
  expect(budget.usedBytes()).toBeLessThan(bytes);
  await h.commit(50);
  await Promise.all([h.coordinator.deleteGroups(['g']), h.clock.settle()]);
  expect(budget.usedBytes()).toBe(0);
});

test('pending offsets count until their transaction ends', async () => {
  await h.commit(1);
  const bytes = budget.usedBytes();
  expect(await h.commitIn(7, 2)).toBe('NONE');
  expect(budget.usedBytes()).toBeGreaterThan(bytes);
  await h.end(7, true);
  expect(budget.usedBytes()).toBe(bytes);
});

test('a full budget refuses new groups first, then growth, and never a commit that replaces an offset', async () => {
  await h.commit(1);
  budget.capBytes = budget.usedBytes();
  expect(await h.commit(1, { group: 'new' })).toBe(REFUSED);
  expect(await h.commit(1, { partition: 1 })).toBe('NONE');
  budget.capBytes = 0;
  expect(await h.commit(1, { partition: 2 })).toBe(REFUSED);
  expect(await h.commit(1, { metadata: 'x'.repeat(100) })).toBe(REFUSED);
  expect([await h.commit(2), await h.fetch()]).toEqual(['NONE', 2]);
  expect(h.coordinator.listGroups([], []).groups).toHaveLength(1);
});

test('a refused member leaves nothing behind, and a known member goes on', async () => {
  const { epoch } = await m.beat('ann');
  const bytes = budget.usedBytes();
  budget.capBytes = 0;
  expect(await m.beat('bob')).toMatchObject({ error: REFUSED });
  expect(await m.beat('ann')).toMatchObject({ epoch });
  expect(budget.usedBytes()).toBe(bytes);
});

test('a group without members and offsets makes room at once', async () => {
  await (await GROUPS['consumer']!())();
  budget.capBytes = budget.usedBytes();
  expect(await h.commit(1, { group: 'new' })).toBe(REFUSED);
  await h.clock.pass(1_000);
  expect(await h.commit(1, { group: 'new' })).toBe('NONE');
});
