import { expect, test } from 'vitest';
import { Errors } from '../../../../../../src/common/protocol/errors.ts';
import { ShareMembers } from './share-members.ts';

test('the offsets of a group without members can be set, also before it exists', async () => {
  const members = await ShareMembers.started();
  members.consumers.topic('t', 2);
  members.h.endOffset = 10;
  expect(await members.alter({ 0: 1 }, 'none')).toEqual(['UNKNOWN_TOPIC_OR_PARTITION']);
  expect(members.describe()).toContain('GROUP_ID_NOT_FOUND');
  expect(await members.alter({ 0: 4, 2: 7, 9: 1 })).toEqual([
    'NONE',
    'UNKNOWN_TOPIC_OR_PARTITION',
    'UNKNOWN_TOPIC_OR_PARTITION',
  ]);
  expect(members.describe()).toMatchObject({ state: 'Empty', epoch: 1 });
  expect(await members.offsets()).toEqual({ 't-0': '4 6' });
  expect(await members.alter({ 0: 1 }, 'none')).toEqual(['UNKNOWN_TOPIC_OR_PARTITION']);
  await members.beat('a');
  expect(await members.alter({ 0: 5 })).toBe('NON_EMPTY_GROUP');
  // What was set stays; the other partition is initialized for the member.
  expect(await members.beat('a', { epoch: 2 })).toEqual([3, 't:0,1']);
  expect(await members.offsets()).toEqual({ 't-0': '4 6', 't-1': '0 10' });
});

test('an offset beyond the end of a partition is stored as that end, so that later records are not skipped', async () => {
  const members = await ShareMembers.started();
  members.consumers.topic('t', 1);
  members.h.endOffset = 10;
  expect(await members.alter({ 0: 1_000 })).toEqual(['NONE']);
  members.h.endOffset = 15;
  expect(await members.offsets()).toEqual({ 't-0': '10 5' });
});

test('an offset that the share coordinator refuses is not set', async () => {
  const members = await ShareMembers.started();
  members.consumers.topic('t', 1);
  members.h.persister.errorCode = Errors.FENCED_STATE_EPOCH;
  expect(await members.alter({ 0: 4 })).toEqual(['FENCED_STATE_EPOCH']);
  expect(await members.offsets()).toEqual({});
});

test('a group without members forgets where it is in a topic', async () => {
  const members = await ShareMembers.started();
  members.consumers.topic('t', 2);
  members.consumers.topic('u', 1);
  expect(await members.deleteOffsets(['t'])).toBe('GROUP_ID_NOT_FOUND');
  await members.beat('a', { topics: ['t'] });
  expect(await members.deleteOffsets(['t'])).toBe('NON_EMPTY_GROUP');
  await members.beat('a', { epoch: -1 });
  members.h.persister.errorCode = Errors.COORDINATOR_NOT_AVAILABLE;
  expect(await members.deleteOffsets(['t'])).toEqual(['COORDINATOR_NOT_AVAILABLE']);
  members.h.persister.errorCode = Errors.NONE;
  // The first attempt has marked the topic: the second one completes it.
  expect(await members.deleteOffsets(['t', 'u', 'none'])).toEqual([
    'NONE',
    'UNKNOWN_TOPIC_OR_PARTITION',
    'UNKNOWN_TOPIC_OR_PARTITION',
  ]);
  expect(members.h.persister.states.size).toBe(0);
  expect(await members.deleteOffsets(['t'])).toEqual(['UNKNOWN_TOPIC_OR_PARTITION']);
});

test('the partitions of a deleted topic go from the group', async () => {
  const members = await ShareMembers.started();
  members.consumers.topic('t', 1);
  members.consumers.topic('u', 1);
  await members.beat('a', { topics: ['t', 'u'] });
  await members.beat('a', { epoch: 2 });
  const topicId = members.consumers.idOf('t');
  members.consumers.deleteTopic('t');
  await members.answer(members.h.coordinator.onTopicsDeleted([{ name: 't', topicId }]));
  expect(await members.beat('a', { epoch: 3 })).toEqual([4, 'u:0']);
  expect(await members.offsets()).toEqual({ 'u-0': '-1 -1' });
  await members.h.failOver();
  expect(await members.offsets()).toEqual({ 'u-0': '-1 -1' });
});

test('offsets are described for the partitions asked for, known or not', async () => {
  const members = await ShareMembers.started();
  members.consumers.topic('t', 1);
  members.h.endOffset = 3;
  await members.alter({ 0: 1 });
  const topics = [
    { topicName: 'none', partitions: [0] },
    { topicName: 't', partitions: [0] },
  ];
  const described = await members.answer(
    members.h.coordinator.shareGroups.describeOffsets({ groupId: 'g', topics }),
  );
  expect(described).toMatchObject({
    groupId: 'g',
    topics: [
      { topicName: 't', partitions: [{ partitionIndex: 0, startOffset: 1, leaderEpoch: 0, lag: 2 }] },
      { topicName: 'none', partitions: [{ partitionIndex: 0, startOffset: -1 }] },
    ],
  });
});

test('an offset stays set if the initialization for a former member fails meanwhile', async () => {
  const members = await ShareMembers.started();
  const { persister } = members.h;
  members.consumers.topic('t', 1);
  members.h.endOffset = 10;
  const initialize = persister.initialize.bind(persister);
  let overtake = (): void => {};
  const overtaken = new Promise<void>(resolve => (overtake = resolve));
  persister.initialize = async request => {
    const isOfMember = request.topics[0]!.partitions[0]!.startOffset === -1;
    if (!isOfMember) overtake();
    await overtaken;
    persister.errorCode = isOfMember ? Errors.FENCED_STATE_EPOCH : Errors.NONE;
    return initialize(request);
  };
  await members.beat('a');
  await members.beat('a', { epoch: -1 });
  expect(await members.alter({ 0: 4 })).toEqual(['NONE']);
  expect(await members.offsets()).toEqual({ 't-0': '4 6' });
});
