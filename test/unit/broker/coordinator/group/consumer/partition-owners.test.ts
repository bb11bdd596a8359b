import { expect, test } from 'vitest';
import { newMember } from '../../../../../../src/broker/coordinator/group/consumer/consumer-member.ts';
import { PartitionOwners } from '../../../../../../src/broker/coordinator/group/consumer/partition-owners.ts';

const LAST = 2 ** 31 - 1;
const ofTopic = (partitions: number[]) => new Map([['t', new Map(partitions.map(id => [id, 1]))]]);
const member = (id: string, assigned: number[], revoked: number[] = []) => ({
  ...newMember(id),
  assigned: ofTopic(assigned),
  pendingRevocation: ofTopic(revoked),
});
const listed = (owners: PartitionOwners) =>
  [0, 1, 63, 64, 128, LAST].map(id => owners.of('t', id) ?? '-').join('');

test('owners change across pages, earlier values stay, and a member that goes takes only its own', () => {
  const a = member('a', [64, 0, LAST], [63]);
  const first = PartitionOwners.NONE.after(undefined, a);
  const second = first.after(undefined, member('b', [1, 64]));
  const third = second.after(a, undefined);
  expect([first, second, third].map(listed)).toEqual(['a-aa-a', 'abab-a', '-b-b--']);
  expect(second.of('other', 0)).toBeUndefined();
});
