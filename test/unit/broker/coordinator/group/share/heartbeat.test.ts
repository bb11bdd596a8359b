import { expect, test } from 'vitest';
import { Errors, errorName } from '../../../../../../src/common/protocol/errors.ts';
import { ShareMembers } from './share-members.ts';

test('a member is assigned partitions when they have a state', async () => {
  const members = await ShareMembers.started();
  members.consumers.topic('t', 3);
  expect(await members.beat('a')).toEqual([2, '']);
  expect(members.h.persister.calls).toEqual(['initialize']);
  expect(await members.beat('a', { epoch: 2 })).toEqual([3, 't:0,1,2']);
  expect(await members.beat('a', { epoch: 3 })).toEqual([3, undefined]);
  expect(members.h.persister.calls).toEqual(['initialize']);
  expect(members.describe()).toEqual({
    state: 'Stable',
    epoch: 3,
    assignmentEpoch: 3,
    members: { a: '3 t:0,1,2' },
  });
});

test('members share a partition if there are more members than partitions', async () => {
  const members = await ShareMembers.started();
  members.consumers.topic('t', 1);
  await members.beat('a');
  expect(await members.beat('b')).toEqual([3, 't:0']);
  expect(await members.beat('a', { epoch: 2 })).toEqual([3, 't:0']);
});

test('partitions that a topic gets are consumed from their first record on', async () => {
  const members = await ShareMembers.started();
  members.consumers.topic('t', 1);
  await members.beat('a');
  await members.beat('a', { epoch: 2 });
  members.consumers.topic('t', 2);
  await members.beat('a', { epoch: 3 });
  expect(await members.beat('a', { epoch: 4 })).toEqual([5, 't:0,1']);
  expect(await members.offsets()).toEqual({ 't-0': '-1 -1', 't-1': '0 0' });
});

test('an initialization that failed is tried again with the next heartbeat', async () => {
  const members = await ShareMembers.started();
  members.consumers.topic('t', 2);
  members.h.persister.errorCode = Errors.COORDINATOR_NOT_AVAILABLE;
  await members.beat('a');
  await members.beat('a', { epoch: 2 });
  members.h.persister.errorCode = Errors.NONE;
  await members.beat('a', { epoch: 2 });
  expect(await members.beat('a', { epoch: 2 })).toEqual([3, 't:0,1']);
  expect(members.h.persister.calls).toEqual(['initialize', 'initialize', 'initialize']);
});

test('another coordinator knows the group, and begins again with what its predecessor has not ended', async () => {
  const members = await ShareMembers.started();
  members.consumers.topic('t', 2);
  members.consumers.topic('u', 1);
  await members.beat('a');
  await members.beat('a', { epoch: 2 });
  members.h.persister.errorCode = Errors.REQUEST_TIMED_OUT;
  const answer = members.beat('a', { epoch: 3, topics: ['t', 'u'] });
  await answer;
  members.h.persister.errorCode = Errors.NONE;
  const described = members.describe();
  await members.h.failOver();
  expect(members.describe()).toEqual(described);
  await members.beat('a', { epoch: 4 });
  expect(await members.beat('a', { epoch: 4 })).toEqual([5, 't:0,1 u:0']);
});

test('a member that is silent is removed, and the last one leaves an empty group', async () => {
  const members = await ShareMembers.started();
  members.consumers.topic('t', 2);
  await members.beat('a');
  await members.beat('b');
  await members.h.clock.pass(30_000);
  await members.beat('a', { epoch: 2 });
  await members.h.clock.pass(30_000);
  expect(await members.beat('b', { epoch: 3 })).toBe('UNKNOWN_MEMBER_ID');
  expect(await members.beat('a', { epoch: 3 })).toEqual([4, 't:0,1']);
  expect(await members.beat('a', { epoch: -1 })).toEqual([-1, undefined]);
  expect(members.describe()).toMatchObject({ state: 'Empty', epoch: 5, assignmentEpoch: 5, members: {} });
  await members.h.clock.pass(8 * 24 * 60 * 60 * 1000);
  expect(members.describe()).toMatchObject({ state: 'Empty' });
});

test('a member that is not what it says is refused', async () => {
  const members = await ShareMembers.started({ maxSize: 1 });
  members.consumers.topic('t', 1);
  expect(await members.beat('a', { epoch: 1 })).toBe('GROUP_ID_NOT_FOUND');
  expect(await members.beat('', {})).toBe('INVALID_REQUEST');
  expect(await members.beat('a', { group: '' })).toBe('INVALID_REQUEST');
  expect(await members.beat('a', { rack: '' })).toBe('INVALID_REQUEST');
  expect(await members.beat('a', { topics: [] })).toBe('INVALID_REQUEST');
  expect(await members.beat('a', { epoch: -2 })).toBe('INVALID_REQUEST');
  await members.beat('a');
  expect(await members.beat('b')).toBe('GROUP_MAX_SIZE_REACHED');
  expect(await members.beat('b', { epoch: -1 })).toBe('UNKNOWN_MEMBER_ID');
  await members.beat('a', { epoch: 2 });
  expect(await members.beat('a', { epoch: 4 })).toBe('FENCED_MEMBER_EPOCH');
  expect(await members.beat('a', { epoch: 1 })).toBe('FENCED_MEMBER_EPOCH');
  // The answer with the present epoch may have been lost.
  expect(await members.beat('a', { epoch: 2 })).toEqual([3, undefined]);
  expect(await members.beat('a')).toEqual([3, 't:0']);
});

test('an id keeps its type, and errors name it', async () => {
  const members = await ShareMembers.started();
  const { consumers, h } = members;
  consumers.topic('t', 1);
  await members.beat('a');
  expect((await consumers.beat('c')).error).toBe('GROUP_ID_NOT_FOUND');
  expect(await h.commit(1)).toBe('GROUP_ID_NOT_FOUND');
  const joining = h.join();
  await h.clock.settle();
  expect(joining.get().error).toBe('INCONSISTENT_GROUP_PROTOCOL');
  expect(await h.fetchAll()).toEqual({});
  const [classic] = h.coordinator.describeGroups(['g'], 6);
  expect(classic!.errorMessage).toBe('Group g is not a classic group. It is a share group.');
  await consumers.beat('c', { group: 'of-consumers' });
  await h.commit(1, { group: 'of-offsets' });
  expect(await members.beat('a', { group: 'of-consumers' })).toBe('GROUP_ID_NOT_FOUND');
  expect(await members.beat('a', { group: 'of-offsets' })).toBe('GROUP_ID_NOT_FOUND');
  expect(members.describe('of-consumers')).toBe(
    'GROUP_ID_NOT_FOUND Group of-consumers is not a share group. It is a consumer group.',
  );
  expect(members.describe('none')).toBe('GROUP_ID_NOT_FOUND Group none not found.');
  const { groups } = h.coordinator.listGroups([], ['Share']);
  expect(groups).toEqual([{ groupId: 'g', protocolType: 'share', groupState: 'Stable', groupType: 'share' }]);
});

test('a group goes with the state of its partitions, and stays if that cannot be deleted', async () => {
  const members = await ShareMembers.started();
  const { h } = members;
  members.consumers.topic('t', 2);
  await members.beat('a');
  const remove = async () => {
    const results = await members.answer(h.coordinator.deleteGroups(['g', 'none']));
    return (results as readonly { errorCode: number }[]).map(({ errorCode }) => errorName(errorCode)).sort();
  };
  expect(await remove()).toEqual(['GROUP_ID_NOT_FOUND', 'NON_EMPTY_GROUP']);
  await members.beat('a', { epoch: -1 });
  h.persister.errorCode = Errors.NOT_COORDINATOR;
  expect(await remove()).toEqual(['GROUP_ID_NOT_FOUND', 'NOT_COORDINATOR']);
  expect(members.describe()).toMatchObject({ state: 'Empty' });
  h.persister.errorCode = Errors.NONE;
  expect(await remove()).toEqual(['GROUP_ID_NOT_FOUND', 'NONE']);
  expect(h.persister.states.size).toBe(0);
  await h.failOver();
  expect(members.describe()).toBe('GROUP_ID_NOT_FOUND Group g not found.');
});

test('an assignment that exceeds a batch is written in parts', async () => {
  const members = await ShareMembers.started();
  members.h.partitions.maxBytes = 2_000;
  const topics = Array.from({ length: 20 }, (_, i) => `t${i}`);
  for (const topic of topics) members.consumers.topic(topic, 1);
  // Nothing is assigned before the partitions have a state, so all members get their topics at once.
  members.h.persister.errorCode = Errors.COORDINATOR_NOT_AVAILABLE;
  const ids = [...'abcdefghij'];
  for (const [i, id] of ids.entries()) await members.beat(id, { topics: topics.toSpliced(i, 1) });
  members.h.persister.errorCode = Errors.NONE;
  await members.beat('a', { topics: topics.slice(1) });
  for (const [i, id] of ids.entries()) {
    const own = topics.toSpliced(i, 1);
    const beaten = await members.beat(id, { topics: own });
    expect(beaten).toEqual([expect.any(Number), expect.any(String)]);
    expect(String(beaten[1]).split(' ').sort()).toEqual(own.map(topic => `${topic}:0`).sort());
  }
});
