import { beforeEach, describe, expect, test } from 'vitest';
import { HeartbeatStatus } from '../../../../../../src/broker/coordinator/group/streams/configured-topology.ts';
import { errorName } from '../../../../../../src/common/protocol/errors.ts';
import { subtopology } from '../../../../../support/groups/subtopology.ts';
import { StreamsMembers } from './streams-members.ts';

let s: StreamsMembers;

beforeEach(async () => {
  s = await StreamsMembers.started();
  s.m.topic('t', 4);
  s.m.topic('log', 4);
});

/** Two processes that have two of the four tasks each. */
async function twoMembers(): Promise<void> {
  await s.beat('a');
  await s.beat('b');
  await s.beat('a', { epoch: 2, owned: { active: ['0:0,1,2,3'] } });
  await s.beat('a', { epoch: 2, owned: { active: ['0:0,1'] } });
  await s.beat('b', { epoch: 3 });
}

describe('a member', () => {
  test('that joins first gets all tasks', async () => {
    expect(await s.beat('a')).toMatchObject({
      error: 'NONE',
      epoch: 2,
      tasks: { active: ['0:0,1,2,3'], standby: [], warmup: [] },
      statuses: [],
    });
    expect(s.describe()).toEqual({
      state: 'Stable',
      epoch: 2,
      assignmentEpoch: 2,
      members: { a: '2 0:0,1,2,3' },
    });
  });

  test('is told the configured interval for reports of task offsets', async () => {
    expect((await s.beat('a')).answer!.taskOffsetIntervalMs).toBe(60_000);
    s.configure({ taskOffsetIntervalMs: { value: 20_000, min: 15_000, max: 60_000 } });
    expect((await s.beat('a', { epoch: 2 })).answer!.taskOffsetIntervalMs).toBe(20_000);
  });

  test('that joins later gets a task only when its owner has given it up', async () => {
    await s.beat('a');
    expect(await s.beat('b')).toMatchObject({ epoch: 3, tasks: { active: [] } });
    const told = await s.beat('a', { epoch: 2, owned: { active: ['0:0,1,2,3'] } });
    expect(told).toMatchObject({ epoch: 2, tasks: { active: ['0:0,1'] } });
    expect(await s.beat('b', { epoch: 3 })).toMatchObject({ epoch: 3, tasks: undefined });
    expect(await s.beat('a', { epoch: 2, owned: { active: ['0:0,1,3'] } })).toMatchObject({ epoch: 2 });
    expect(await s.beat('b', { epoch: 3 })).toMatchObject({ tasks: undefined });
    expect(await s.beat('a', { epoch: 2, owned: { active: ['0:0,1'] } })).toMatchObject({ epoch: 3 });
    expect(await s.beat('b', { epoch: 3 })).toMatchObject({ epoch: 3, tasks: { active: ['0:2,3'] } });
    expect(s.describe()).toMatchObject({ state: 'Stable', members: { a: '3 0:0,1', b: '3 0:2,3' } });
  });

  test('that leaves or is silent for its session timeout hands its tasks on', async () => {
    await twoMembers();
    expect(await s.beat('a', { epoch: -1 })).toMatchObject({ error: 'NONE', epoch: -1 });
    expect(await s.beat('b', { epoch: 3 })).toMatchObject({ epoch: 4, tasks: { active: ['0:0,1,2,3'] } });
    await s.beat('c');
    await s.m.h.clock.pass(30_000);
    await s.beat('c', { epoch: 5 });
    await s.m.h.clock.pass(20_000);
    expect(await s.beat('c', { epoch: 5 })).toMatchObject({ epoch: 6, tasks: { active: ['0:0,1,2,3'] } });
    expect((await s.beat('b', { epoch: 4 })).error).toBe('UNKNOWN_MEMBER_ID');
  });

  test('that does not give its tasks up in its rebalance timeout is removed', async () => {
    await s.beat('a', { rebalanceTimeoutMs: 20_000 });
    await s.beat('b');
    await s.beat('a', { epoch: 2, owned: { active: ['0:0,1,2,3'] } });
    await s.m.h.clock.pass(21_000);
    expect((await s.beat('a', { epoch: 2 })).error).toBe('UNKNOWN_MEMBER_ID');
    expect(await s.beat('b', { epoch: 3 })).toMatchObject({ tasks: { active: ['0:0,1,2,3'] } });
  });

  test('is fenced in another epoch, unless it is one behind and has only what it should have', async () => {
    await twoMembers();
    expect((await s.beat('a', { epoch: 2, owned: { active: ['0:0'] } })).error).toBe('NONE');
    expect((await s.beat('a', { epoch: 2, owned: { active: ['0:0,2'] } })).error).toBe('FENCED_MEMBER_EPOCH');
    expect((await s.beat('a', { epoch: 9, owned: {} })).error).toBe('FENCED_MEMBER_EPOCH');
  });

  test('may not have tasks that there are not, nor send another topology', async () => {
    await s.beat('a');
    expect((await s.beat('a', { epoch: 2, owned: { active: ['0:4'] } })).error).toBe('INVALID_REQUEST');
    expect((await s.beat('a', { epoch: 2, owned: { active: ['7:0'] } })).error).toBe('INVALID_REQUEST');
    s.topology = { epoch: 0, subtopologies: [subtopology('0', ['t'])] };
    expect((await s.beat('b')).error).toBe('INVALID_REQUEST');
  });

  test('is told of the shutdown that another one asks for', async () => {
    await twoMembers();
    await s.beat('a', { epoch: 3, shutdownApplication: true });
    expect((await s.beat('b', { epoch: 3 })).statuses).toEqual([HeartbeatStatus.SHUTDOWN_APPLICATION]);
  });

  test('hears where others answer queries, until it knows', async () => {
    const userEndpoint = { host: 'h', port: 80 };
    const { answer: first } = await s.beat('a', { userEndpoint });
    const { answer } = await s.beat('a', {
      epoch: 2,
      endpointInformationEpoch: first!.endpointInformationEpoch!,
    });
    expect(answer!.partitionsByUserEndpoint).toEqual([
      { userEndpoint, activePartitions: [{ topic: 't', partitions: [0, 1, 2, 3] }], standbyPartitions: [] },
    ]);
    const known = await s.beat('a', {
      epoch: 2,
      endpointInformationEpoch: answer!.endpointInformationEpoch!,
    });
    expect(known.answer!.partitionsByUserEndpoint).toBeNull();
  });
});

describe('a static member', () => {
  test('that leaves for a while finds its tasks again', async () => {
    await s.beat('a', { instanceId: 'i' });
    expect((await s.beat('b', { instanceId: 'i' })).error).toBe('UNRELEASED_INSTANCE_ID');
    expect(await s.beat('a', { epoch: -2, instanceId: 'i' })).toMatchObject({ error: 'NONE', epoch: -2 });
    const back = await s.beat('a2', { instanceId: 'i', processId: 'a' });
    expect(back).toMatchObject({ epoch: 2, tasks: { active: ['0:0,1,2,3'] } });
    expect((await s.beat('a', { epoch: 2, instanceId: 'i' })).error).toBe('FENCED_INSTANCE_ID');
  });
});

describe('standby tasks', () => {
  test('are with another process than the active ones, and become active when that is gone', async () => {
    s.configure({ standbyReplicas: { value: 1, min: 0, max: 2 } });
    await twoMembers();
    const a = await s.beat('a', { epoch: 3 });
    const [described] = s.m.h.coordinator.describeStreamsGroups(['g'], false);
    const target = Object.fromEntries(
      described!.members!.map(({ memberId, targetAssignment }) => [
        memberId,
        targetAssignment!.standbyTasks!.flatMap(({ partitions }) => partitions!),
      ]),
    );
    expect(target).toEqual({ a: [2, 3], b: [0, 1] });
    expect(a.error).toBe('NONE');
    await s.beat('a', { epoch: -1 });
    expect(await s.beat('b', { epoch: 3 })).toMatchObject({
      epoch: 4,
      tasks: { active: ['0:0,1,2,3'], standby: [] },
    });
  });
});

describe('the topology', () => {
  test('waits for its source topics, then for its internal topics', async () => {
    s.topology = {
      epoch: 0,
      subtopologies: [
        subtopology('0', ['in'], { sinks: ['by-key'] }),
        subtopology('1', [], { repartition: { 'by-key': 0 }, changelogs: ['counts'] }),
      ],
    };
    expect(await s.beat('a')).toMatchObject({
      tasks: { active: [] },
      statuses: [HeartbeatStatus.MISSING_SOURCE_TOPICS],
    });
    expect(s.describe()).toMatchObject({ state: 'NotReady' });
    s.m.topic('in', 3);
    expect(await s.beat('a', { epoch: 2 })).toMatchObject({
      statuses: [HeartbeatStatus.MISSING_INTERNAL_TOPICS],
      missing: { 'by-key': 3, counts: 3 },
    });
    s.m.topic('by-key', 3);
    s.m.topic('counts', 3);
    const ready = await s.beat('a', { epoch: 3 });
    expect(ready).toMatchObject({ statuses: [], missing: {}, tasks: { active: ['0:0,1,2', '1:0,1,2'] } });
  });

  test('needs equally many partitions where topics are joined', async () => {
    s.m.topic('u', 3);
    s.topology = { epoch: 0, subtopologies: [subtopology('0', ['t', 'u'], { copartitioned: true })] };
    expect((await s.beat('a')).statuses).toEqual([HeartbeatStatus.INCORRECTLY_PARTITIONED_TOPICS]);
  });

  test('has a repartition topic with as many partitions as the topic that it is joined with', async () => {
    s.topology = {
      epoch: 0,
      subtopologies: [
        subtopology('0', ['in'], { sinks: ['by-key'] }),
        subtopology('1', ['t'], { repartition: { 'by-key': 0 }, copartitioned: true }),
      ],
    };
    s.m.topic('in', 7);
    expect((await s.beat('a')).missing).toEqual({ 'by-key': 4 });
  });

  test('is refused if it runs in a circle', async () => {
    s.topology = {
      epoch: 0,
      subtopologies: [subtopology('0', [], { repartition: { r: 0 }, sinks: ['r'] })],
    };
    expect((await s.beat('a')).error).toBe('STREAMS_INVALID_TOPOLOGY');
  });
});

describe('a group', () => {
  test('waits for more members before it gives out the first tasks', async () => {
    s.configure({ initialRebalanceDelayMs: { value: 3_000, min: 0, max: 10_000 } });
    expect(await s.beat('a')).toMatchObject({
      epoch: 1,
      tasks: { active: [] },
      statuses: [HeartbeatStatus.ASSIGNMENT_DELAYED],
    });
    await s.beat('b');
    await s.m.h.clock.pass(3_001);
    expect(await s.beat('a', { epoch: 1 })).toMatchObject({ epoch: 3, tasks: { active: ['0:0,2'] } });
    expect(await s.beat('b', { epoch: 1 })).toMatchObject({ epoch: 3, tasks: { active: ['0:1,3'] } });
  });

  test('goes on with another coordinator', async () => {
    await twoMembers();
    const before = s.describe();
    await s.m.h.failOver();
    expect(s.describe()).toEqual(before);
    expect(await s.beat('a', { epoch: 3 })).toMatchObject({ error: 'NONE', epoch: 3, tasks: undefined });
  });

  test('takes commits of its members only, and of nobody else while it has some', async () => {
    await twoMembers();
    const commit = (memberId: string, generationId: number, partition: number, version = 9) =>
      s.m.h.commit(5, { memberId, generationId, partition, version });
    expect(await commit('a', 3, 0)).toBe('NONE');
    expect(await commit('a', 2, 0)).toBe('NONE');
    expect(await commit('b', 2, 2)).toBe('STALE_MEMBER_EPOCH');
    expect(await commit('a', 3, 0, 8)).toBe('UNSUPPORTED_VERSION');
    expect(await s.m.h.commit(5)).toBe('UNKNOWN_MEMBER_ID');
    expect(await s.m.h.fetchAll()).toEqual({ 't-0': 5 });
  });

  test('of another type is refused, with the type that it has', async () => {
    await s.beat('a');
    expect((await s.m.beat('x')).error).toBe('GROUP_ID_NOT_FOUND');
    const [described] = s.m.h.coordinator.describeConsumerGroups(['g']);
    expect(described!.errorMessage).toBe('Group g is not a consumer group. It is a streams group.');
    expect(s.m.h.coordinator.listGroups([], ['streams']).groups).toMatchObject([
      { groupId: 'g', groupType: 'streams', protocolType: 'streams', groupState: 'Stable' },
    ]);
    await s.m.beat('x', { group: 'c' });
    expect((await s.beat('a', { groupId: 'c' })).error).toBe('GROUP_ID_NOT_FOUND');
  });

  test('is deleted when it has no members, and its id is free for another type', async () => {
    await s.beat('a');
    const remove = async () => {
      const deleting = s.m.h.coordinator.deleteGroups(['g']);
      await s.m.h.clock.settle();
      return (await deleting).map(({ errorCode }) => errorName(errorCode));
    };
    expect(await remove()).toEqual(['NON_EMPTY_GROUP']);
    await s.beat('a', { epoch: -1 });
    expect(await remove()).toEqual(['NONE']);
    expect(s.describe()).toBe('GROUP_ID_NOT_FOUND');
    expect((await s.m.beat('x')).error).toBe('NONE');
  });

  test('keeps the description of its topology if the broker is set to', async () => {
    s.configure({ keepsDescriptions: true });
    await s.beat('a');
    expect((await s.beat('a', { epoch: 2 })).answer!.topologyDescriptionRequired).toBe(true);
    expect((await s.beat('a', { epoch: 2 })).answer!.topologyDescriptionRequired).toBeUndefined();
    const topologyDescription = { subtopologies: [{ subtopologyId: '0', nodes: [] }], globalStores: [] };
    s.m.h.coordinator.updateTopologyDescription({
      groupId: 'g',
      memberId: 'a',
      topologyEpoch: 0,
      topologyDescription,
    });
    const [described] = s.m.h.coordinator.describeStreamsGroups(['g'], true);
    expect(described).toMatchObject({ topologyDescriptionStatus: 3, topologyDescription });
  });
});

test('a target assignment that exceeds a batch is written in parts', async () => {
  s.configure({ initialRebalanceDelayMs: { value: 1_000, min: 0, max: 1_000 } });
  for (let i = 0; i < 20; i++) await s.beat(`member-${i}`);
  s.m.h.partitions.maxBytes = 500;
  await s.m.h.clock.pass(1_000);
  expect(s.describe()).toMatchObject({ epoch: 21, assignmentEpoch: 21 });
});
