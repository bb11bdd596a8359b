import { expect, test } from 'vitest';
import type { PartitionRegistration } from '../../../../../src/broker/metadata/image/partition-registration.ts';
import type { Partition } from '../../../../../src/broker/replication/partition/partition.ts';
import { removalOf } from '../../../../../src/broker/replication/partition/removal.ts';

test.each([
  ['elects a replica in sync', {}, 5],
  ['elects a new replica', { leader: 4 }, 5],
  ['keeps the leader', { leader: 1 }, undefined],
  ['elects a replica out of sync', { leader: 9 }, undefined],
  ['elects uncleanly', { leaderRecoveryState: 1 }, undefined],
  ['follows an unseen election', { leaderEpoch: 6 }, undefined],
])('the epoch that a follower trusts if its removal %s', (_, fields, electedEpoch) => {
  const registration = { leader: 1, leaderEpoch: 4, isr: [1, 2, 3], addingReplicas: [4] };
  const follower = { registration, isLeader: false } as unknown as Partition;
  const next = { leader: 3, leaderEpoch: 5, leaderRecoveryState: 0, ...fields } as PartitionRegistration;
  expect(removalOf(follower, next)).toEqual({ wasLeader: false, electedEpoch });
});
