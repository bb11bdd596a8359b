import { beforeEach, describe, expect, test, vi } from 'vitest';
import { Errors } from '../../../../../../src/common/protocol/errors.ts';
import { ConsumerMembers } from './consumer-members.ts';

let m: ConsumerMembers;

beforeEach(async () => {
  m = await ConsumerMembers.started();
  m.topic('t', 4);
});

/** Two members that have two partitions each. */
async function twoMembers(): Promise<void> {
  await m.beat('a');
  await m.beat('b');
  await m.beat('a', { epoch: 2, owned: { t: [0, 1, 2, 3] } });
  await m.beat('a', { epoch: 2, owned: { t: [0, 1] } });
  await m.beat('b', { epoch: 3 });
}

describe('a member', () => {
  test('that joins first gets all partitions', async () => {
    const joined = await m.beat('a');
    expect(joined).toEqual({ error: 'NONE', memberId: 'a', epoch: 2, assignment: { t: [0, 1, 2, 3] } });
    expect(m.describe()).toEqual({
      state: 'Stable',
      epoch: 2,
      assignmentEpoch: 2,
      members: { a: '2 t:0,1,2,3' },
    });
  });

  test('that joins later gets partitions only when their owner has given them up', async () => {
    await m.beat('a');
    expect(await m.beat('b')).toMatchObject({ epoch: 3, assignment: {} });
    const told = await m.beat('a', { epoch: 2, owned: { t: [0, 1, 2, 3] } });
    expect(told).toMatchObject({ epoch: 2, assignment: { t: [0, 1] } });
    // It is still giving them up.
    expect(await m.beat('b', { epoch: 3 })).toMatchObject({ epoch: 3, assignment: undefined });
    expect(await m.beat('a', { epoch: 2, owned: { t: [0, 1, 3] } })).toMatchObject({ epoch: 2 });
    expect(await m.beat('b', { epoch: 3 })).toMatchObject({ epoch: 3, assignment: undefined });
    expect(await m.beat('a', { epoch: 2, owned: { t: [0, 1] } })).toMatchObject({ epoch: 3 });
    expect(await m.beat('b', { epoch: 3 })).toMatchObject({ epoch: 3, assignment: { t: [2, 3] } });
    expect(m.describe()).toMatchObject({ state: 'Stable', members: { a: '3 t:0,1', b: '3 t:2,3' } });
  });

  test('gets its partitions although the clock was set back since the last assignment', async () => {
    await twoMembers();
    const { clock } = m.h.clock;
    vi.spyOn(clock, 'wallMs').mockReturnValue(clock.wallMs() - 3_600_000);
    await m.beat('a', { epoch: -1 });
    expect(await m.beat('b', { epoch: 3 })).toMatchObject({ epoch: 4, assignment: { t: [0, 1, 2, 3] } });
  });

  test('that leaves hands its partitions on', async () => {
    await twoMembers();
    expect(await m.beat('a', { epoch: -1 })).toMatchObject({ error: 'NONE', epoch: -1 });
    expect(await m.beat('b', { epoch: 3 })).toMatchObject({ epoch: 4, assignment: { t: [0, 1, 2, 3] } });
  });

  test('that is silent for its session timeout is removed', async () => {
    await twoMembers();
    await m.h.clock.pass(30_000);
    await m.beat('b', { epoch: 3 });
    await m.h.clock.pass(20_000);
    expect(await m.beat('b', { epoch: 3 })).toMatchObject({ epoch: 4, assignment: { t: [0, 1, 2, 3] } });
    expect((await m.beat('a', { epoch: 3 })).error).toBe('UNKNOWN_MEMBER_ID');
  });

  test('that does not give its partitions up in its rebalance timeout is removed', async () => {
    await m.beat('a', { rebalanceTimeoutMs: 20_000 });
    await m.beat('b');
    await m.beat('a', { epoch: 2, owned: { t: [0, 1, 2, 3] } });
    await m.h.clock.pass(10_000);
    await m.beat('a', { epoch: 2, owned: { t: [0, 1, 2, 3] } });
    await m.beat('b', { epoch: 3 });
    await m.h.clock.pass(10_000);
    expect((await m.beat('a', { epoch: 2 })).error).toBe('UNKNOWN_MEMBER_ID');
    expect(await m.beat('b', { epoch: 3 })).toMatchObject({ assignment: { t: [0, 1, 2, 3] } });
  });

  test('gets an id from the coordinator in v0 only', async () => {
    const { memberId } = await m.beat('', { version: 0 });
    expect(memberId).toMatch(/^[0-9a-f-]{36}$/);
    expect((await m.beat('', { version: 1 })).error).toBe('INVALID_REQUEST');
  });

  test('may be one epoch behind if it has nothing that it should not have', async () => {
    await twoMembers();
    expect((await m.beat('a', { epoch: 2, owned: { t: [0] } })).error).toBe('NONE');
    expect((await m.beat('a', { epoch: 2, owned: { t: [0, 2] } })).error).toBe('FENCED_MEMBER_EPOCH');
    expect((await m.beat('a', { epoch: 2 })).error).toBe('FENCED_MEMBER_EPOCH');
    expect((await m.beat('a', { epoch: 1, owned: {} })).error).toBe('FENCED_MEMBER_EPOCH');
    expect((await m.beat('a', { epoch: 9, owned: {} })).error).toBe('FENCED_MEMBER_EPOCH');
  });

  test('that unsubscribes from a topic gives it up before there is another assignment', async () => {
    m = await ConsumerMembers.started({ assignmentIntervalMs: { value: 1_000, min: 0, max: 15_000 } });
    m.topic('t', 1);
    m.topic('u', 1);
    await m.beat('a', { topics: ['t', 'u'] });
    const told = await m.beat('a', { epoch: 2, topics: ['u'], owned: { t: [0], u: [0] } });
    expect(told).toMatchObject({ epoch: 2, assignment: { u: [0] } });
  });
});

describe('a static member', () => {
  test('that leaves for a while finds its partitions again', async () => {
    await m.beat('a', { instance: 'i' });
    await m.beat('b');
    await m.beat('a', { epoch: 2, instance: 'i', owned: { t: [0, 1, 2, 3] } });
    await m.beat('a', { epoch: 2, instance: 'i', owned: { t: [0, 1] } });
    await m.beat('b', { epoch: 3 });
    expect(await m.beat('a', { epoch: -2, instance: 'i' })).toMatchObject({ error: 'NONE', epoch: -2 });
    expect(await m.beat('b', { epoch: 3 })).toMatchObject({ epoch: 3, assignment: undefined });
    expect(await m.beat('a2', { instance: 'i' })).toMatchObject({ epoch: 3, assignment: { t: [0, 1] } });
    expect((await m.beat('a', { epoch: 3, instance: 'i' })).error).toBe('FENCED_INSTANCE_ID');
    expect(m.describe()).toMatchObject({ epoch: 3, members: { a2: '3 t:0,1', b: '3 t:2,3' } });
  });

  test('cannot join while its instance id is in use', async () => {
    await m.beat('a', { instance: 'i' });
    expect((await m.beat('b', { instance: 'i' })).error).toBe('UNRELEASED_INSTANCE_ID');
    expect((await m.beat('a', { epoch: 2, instance: 'other' })).error).toBe('UNKNOWN_MEMBER_ID');
  });

  test('that does not come back is removed when its session ends', async () => {
    await m.beat('a', { instance: 'i' });
    await m.beat('a', { epoch: -2, instance: 'i' });
    await m.h.clock.pass(45_000);
    expect(m.describe()).toMatchObject({ state: 'Empty', members: {} });
  });
});

describe('a group', () => {
  test('is loaded as it was', async () => {
    await twoMembers();
    await m.beat('b', { epoch: -1 });
    await m.beat('c', { pattern: 't.*', topics: [] });
    await m.beat('d', { instance: 'i' });
    const before = m.describe();
    await m.h.failOver();
    expect(m.describe()).toEqual(before);
    expect((await m.beat('a', { epoch: 3 })).error).toBe('NONE');
  });

  test('is assigned anew when a topic gets partitions, appears or goes', async () => {
    await m.beat('a', { topics: ['t', 'u'] });
    m.topic('t', 5);
    expect(await m.beat('a', { epoch: 2 })).toMatchObject({ epoch: 3, assignment: { t: [0, 1, 2, 3, 4] } });
    m.topic('u', 1);
    expect(await m.beat('a', { epoch: 3 })).toMatchObject({ assignment: { t: [0, 1, 2, 3, 4], u: [0] } });
    m.deleteTopic('u');
    const told = await m.beat('a', { epoch: 4, owned: { t: [0, 1, 2, 3, 4] } });
    expect(told).toMatchObject({ epoch: 5, assignment: { t: [0, 1, 2, 3, 4] } });
    m.topic('of-nobody', 1);
    expect(await m.beat('a', { epoch: 5 })).toMatchObject({ epoch: 5, assignment: undefined });
  });

  test('waits the assignment interval between two assignments', async () => {
    m = await ConsumerMembers.started({ assignmentIntervalMs: { value: 1_000, min: 0, max: 15_000 } });
    m.topic('t', 2);
    await m.beat('a');
    expect(await m.beat('b')).toMatchObject({ epoch: 2, assignment: {} });
    expect(m.describe()).toMatchObject({ state: 'Assigning', epoch: 3, assignmentEpoch: 2 });
    await m.h.clock.pass(1_000);
    expect(await m.beat('a', { epoch: 2, owned: { t: [0, 1] } })).toMatchObject({ assignment: { t: [0] } });
    expect(m.describe()).toMatchObject({ state: 'Reconciling', assignmentEpoch: 3 });
  });

  test('of many partitions has no assignment for each member that joins at the same time', async () => {
    m.topic('wide', 500);
    for (const member of ['a', 'b', 'c']) await m.beat(member, { topics: ['wide'] });
    expect(m.describe()).toMatchObject({ epoch: 4, assignmentEpoch: 2 });
    await m.h.clock.pass(26);
    await m.beat('c', { epoch: 2 });
    expect(m.describe()).toMatchObject({ epoch: 4, assignmentEpoch: 4 });
  });

  test('takes no more members than it may have', async () => {
    m = await ConsumerMembers.started({ maxSize: 1 });
    await m.beat('a');
    expect((await m.beat('b')).error).toBe('GROUP_MAX_SIZE_REACHED');
    expect((await m.beat('a')).error).toBe('NONE');
  });

  test('is not made by a member that does not join', async () => {
    expect((await m.beat('a', { epoch: 1 })).error).toBe('GROUP_ID_NOT_FOUND');
    expect(m.describe()).toBe('GROUP_ID_NOT_FOUND');
  });

  test('goes with all its records', async () => {
    await m.beat('a', { pattern: 't.*', topics: [] });
    const refused = m.h.coordinator.deleteGroups(['g']);
    await m.h.clock.settle();
    expect(await refused).toEqual([{ groupId: 'g', errorCode: 68 }]);
    await m.beat('a', { epoch: -1 });
    const deleted = m.h.coordinator.deleteGroups(['g']);
    await m.h.clock.settle();
    expect(await deleted).toEqual([{ groupId: 'g', errorCode: 0 }]);
    const last = new Map(m.h.partitions.records().map(({ key, value }) => [key.toString('hex'), value]));
    expect([...last.values()].filter(value => value !== null)).toEqual([]);
  });

  test('uses the assignor that most members ask for', async () => {
    m.topic('u', 4);
    await m.beat('a', { topics: ['t', 'u'], assignor: 'range' });
    await m.beat('b', { topics: ['t', 'u'] });
    const told = await m.beat('a', { epoch: 2, owned: { t: [0, 1, 2, 3], u: [0, 1, 2, 3] } });
    expect(told).toMatchObject({ assignment: { t: [0, 1], u: [0, 1] } });
    expect((await m.beat('c', { assignor: 'mine' })).error).toBe('UNSUPPORTED_ASSIGNOR');
  });
});

describe('a pattern', () => {
  test('is resolved by the coordinator, and again when topics appear', async () => {
    m.topic('other', 1);
    expect(await m.beat('a', { pattern: 't.*', topics: [] })).toMatchObject({ epoch: 1, assignment: {} });
    expect(await m.beat('a', { epoch: 1 })).toMatchObject({ epoch: 2, assignment: { t: [0, 1, 2, 3] } });
    m.topic('t2', 1);
    await m.h.clock.pass(10_001);
    await m.beat('a', { epoch: 2 });
    expect(await m.beat('a', { epoch: 2 })).toMatchObject({ assignment: { t: [0, 1, 2, 3], t2: [0] } });
  });

  test('matches a topic that came before the start of the next coordinator', async () => {
    await m.beat('a', { pattern: 't.*', topics: [] });
    await m.beat('a', { epoch: 1 });
    m.topic('t2', 1);
    await m.h.failOver();
    await m.h.clock.pass(11_000);
    await m.beat('a', { epoch: 2 });
    expect(await m.beat('a', { epoch: 2 })).toMatchObject({ assignment: { t2: [0] } });
  });

  test('matches only topics that the member may know of', async () => {
    m.topic('t2', 1);
    await m.beat('a', { pattern: 't.*', topics: [], mayDescribe: topic => topic !== 't' });
    expect(await m.beat('a', { epoch: 1 })).toMatchObject({ assignment: { t2: [0] } });
  });

  test('that is none is refused', async () => {
    expect((await m.beat('a', { pattern: '(' })).error).toBe('INVALID_REGULAR_EXPRESSION');
    expect(m.describe()).toBe('GROUP_ID_NOT_FOUND');
  });
});

describe('offsets', () => {
  const commit = (epoch: number, partition: number, version = 9) =>
    m.h.commit(7, { memberId: 'a', generationId: epoch, partition, version });

  test('are committed with the present epoch, and with an earlier one for what the member had then', async () => {
    await twoMembers();
    expect(await commit(3, 2)).toBe('NONE');
    expect(await commit(2, 0)).toBe('NONE');
    expect(await commit(2, 2)).toBe('STALE_MEMBER_EPOCH');
    expect(await commit(1, 0)).toBe('STALE_MEMBER_EPOCH');
    expect(await commit(4, 0)).toBe('STALE_MEMBER_EPOCH');
    expect(await commit(3, 0, 8)).toBe('UNSUPPORTED_VERSION');
    expect(await m.h.commit(7, { memberId: 'x', generationId: 3 })).toBe('UNKNOWN_MEMBER_ID');
    expect(await m.h.commit(7)).toBe('UNKNOWN_MEMBER_ID');
  });

  test('of topics that members read are neither deleted nor expired', async () => {
    await m.beat('a');
    expect(await commit(2, 0)).toBe('NONE');
    Object.assign(m.h.config, { keepsOverdueOffsets: false, offsetsRetentionMs: 0 });
    await m.h.clock.pass(m.h.config.offsetsRetentionCheckIntervalMs - 1_000);
    await m.beat('a');
    await m.h.clock.pass(2_000);
    expect(await m.h.fetch()).toBe(7);
    await m.beat('a', { epoch: -1 });
    await m.h.passAndSweep(0);
    expect(await m.h.fetch()).toBe(-1);
    expect(m.describe()).toBe('GROUP_ID_NOT_FOUND');
  });
});

describe('beside the classic protocol', () => {
  test('an empty group changes its type, and keeps its offsets', async () => {
    await m.h.commit(5);
    expect((await m.beat('a')).error).toBe('NONE');
    expect(await m.h.fetch()).toBe(5);
    expect(m.h.state()).toBe('GROUP_ID_NOT_FOUND');
    await m.beat('a', { epoch: -1 });
    await m.h.stable(1);
    expect(m.h.state()).toBe('Stable');
    expect(m.describe()).toBe('GROUP_ID_NOT_FOUND');
    expect(await m.h.fetch()).toBe(5);
    await m.h.failOver();
    expect(m.h.state()).toBe('Stable');
    expect(await m.h.fetch()).toBe(5);
  });

  test('groups are listed with their type', async () => {
    await m.beat('a');
    await m.h.stable(1, { group: 'classic' });
    const list = (...types: string[]) =>
      m.h.coordinator
        .listGroups([], types)
        .groups!.map(({ groupId, groupType }) => `${groupId} ${groupType}`);
    expect(list().sort()).toEqual(['classic classic', 'g consumer']);
    expect(list('Consumer')).toEqual(['g consumer']);
  });
});

describe('a target assignment that exceeds a batch', () => {
  const ids = Array.from({ length: 20 }, (_, i) => `member-${i}`);

  /** Lets 20 members join in one assignment interval, waits for its end, and makes batches small. */
  async function awaitAssignment(): Promise<void> {
    m.topic('t', 40);
    m.h.consumerConfig = {
      ...m.h.consumerConfig,
      assignmentIntervalMs: { value: 1_000, min: 0, max: 1_000 },
    };
    for (const id of ids) await m.beat(id);
    await m.h.clock.pass(1_000);
    m.h.partitions.maxBytes = 500;
  }

  function targets(): number[][] {
    const [{ members = [] } = {}] = m.h.coordinator.describeConsumerGroups(['g']);
    return members.map(({ targetAssignment }) => [
      ...(targetAssignment?.topicPartitions?.[0]?.partitions ?? []),
    ]);
  }

  test('is written in parts', async () => {
    await awaitAssignment();
    expect((await m.beat(ids[1]!, { epoch: 2 })).error).toBe('NONE');
    await m.h.failOver();
    expect(targets().map(({ length }) => length)).toEqual(ids.map(() => 2));
  });

  test('is computed anew if only its first part was written, with one member for each partition', async () => {
    // The records ascend by member id: the first part has new owners of partitions, but not their former owner.
    m.topic('t', 40);
    await m.beat('z');
    await awaitAssignment();
    const { partitions } = m.h;
    const append = partitions.append.bind(partitions);
    vi.spyOn(partitions, 'append').mockImplementationOnce((...args) => {
      const offset = append(...args);
      partitions.failWith = Errors.NOT_LEADER_OR_FOLLOWER;
      return offset;
    });
    expect((await m.beat(ids[1]!, { epoch: 2 })).error).toBe('NOT_COORDINATOR');
    partitions.failWith = undefined;
    await m.h.failOver();
    expect(targets().flat().length).toBeGreaterThan(40);
    expect((await m.beat(ids[1]!, { epoch: 2 })).error).toBe('NONE');
    expect(
      targets()
        .flat()
        .sort((a, b) => a - b),
    ).toEqual([...Array(40).keys()]);
  });
});
