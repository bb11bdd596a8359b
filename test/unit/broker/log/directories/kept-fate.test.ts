import { expect, test } from 'vitest';
import { fateOf, type PartitionFacts } from '../../../../../src/broker/log/directories/kept-fate.ts';

const KINDS = ['old', 'spare', 'aside', 'held', 'earlier'] as const;

const live = (isInSync: boolean, here: PartitionFacts['here']) => ({ isTopicDeleted: false, isInSync, here });

test.each<[string, PartitionFacts | undefined, string]>([
  ['unknown', undefined, 'keep keep expire keep keep'],
  ['deleted', { ...live(false, 'unassigned'), isTopicDeleted: true }, 'delete delete delete delete keep'],
  ['in sync, also here', live(true, 'inSync'), 'delete expire expire keep keep'],
  ['in sync, but not here', live(true, 'behind'), 'expire expire expire keep keep'],
  ['in sync on other brokers', live(true, 'unassigned'), 'delete expire expire keep keep'],
  ['short of replicas, and in sync here', live(false, 'inSync'), 'delete keep expire keep keep'],
  ['short of replicas, and behind here', live(false, 'behind'), 'keep keep expire keep keep'],
  ['short of replicas on other brokers', live(false, 'unassigned'), 'keep keep expire keep keep'],
])('the fates of the kept files of a partition that is %s', (_, facts, fates) => {
  expect(KINDS.map(kind => fateOf(kind, facts)).join(' ')).toBe(fates);
});
