import { expect, test } from 'vitest';
import { MemberState } from '../../../../../../src/broker/coordinator/group/modern/modern-member.ts';
import {
  newStreamsMember,
  streamsProgressRecord,
  withStreamsProgress,
} from '../../../../../../src/broker/coordinator/group/streams/streams-member.ts';

const { STABLE, UNREVOKED, UNRELEASED, UNKNOWN } = MemberState;

/** The state that is read from a record with the number `state`. */
function read(state: number, isRevoking = false): MemberState {
  const revoked = isRevoking ? [{ subtopologyId: '0', partitions: [1], assignmentEpochs: null }] : [];
  return withStreamsProgress(newStreamsMember('a'), {
    memberEpoch: 3,
    previousMemberEpoch: 2,
    state,
    activeTasks: [],
    standbyTasks: [],
    warmupTasks: [],
    activeTasksPendingRevocation: [],
    standbyTasksPendingRevocation: revoked,
    warmupTasksPendingRevocation: [],
  }).state;
}

test.each([
  [STABLE, 1],
  [UNREVOKED, 2],
  [UNRELEASED, 3],
  [UNKNOWN, 127],
])('the state %i of a streams member is stored as %i, as by Apache Kafka', (state, stored) => {
  expect(streamsProgressRecord('g', { ...newStreamsMember('a'), state }).value).toMatchObject({
    state: stored,
  });
  expect(read(stored, state === UNREVOKED)).toBe(state);
});

test('the numbers 0 to 2 that earlier versions have stored keep their meaning', () => {
  expect([read(0), read(1, true), read(2)]).toEqual([STABLE, UNREVOKED, UNRELEASED]);
});
