import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ConsumerGroup } from '../../../../../../src/broker/coordinator/group/consumer/consumer-group.ts';
import {
  memberRecord,
  newMember,
} from '../../../../../../src/broker/coordinator/group/consumer/consumer-member.ts';
import { memberTombstones } from '../../../../../../src/broker/coordinator/group/modern/modern-records.ts';
import { ConsumerMembers } from '../consumer/consumer-members.ts';

/** `Aa` and `BB` have the same hash. */
const NAMES = ['Aa', 'BB', 'missing', 'unknown'];
const memberId = fc.constantFrom('a', 'b', 'c');
const topics = fc.subarray(NAMES);

const record = fc.oneof(
  fc
    .record({ memberId, subscribedTopics: topics, subscribedPattern: fc.constantFrom('', '', 'p', 'q') })
    .map(fields => memberRecord('g', { ...newMember(''), ...fields })),
  memberId.map(id => memberTombstones('consumer', 'g', id).at(-1)!),
  fc.tuple(fc.constantFrom('p', 'q'), fc.option(topics, { freq: 2 })).map(([regularExpression, matched]) => ({
    type: 'consumer-pattern' as const,
    key: { groupId: 'g', regularExpression },
    value: matched && { topics: matched, version: 0, timestamp: 0 },
  })),
);

test('the subscriptions of a group are those of its members and patterns, after any records', async () => {
  const m = await ConsumerMembers.started();
  for (const name of ['BB', 'Aa', 'other']) m.topic(name, 1);
  const property = fc.property(fc.array(record, { maxLength: 12 }), records => {
    let group = ConsumerGroup.create('g');
    for (const each of records) {
      group = group.with(each);
      const members = [...group.members];
      const named = members.flatMap(member => member.subscribedTopics);
      const all = new Set([
        ...named,
        ...[...group.resolvedPatterns.values()].flatMap(({ topics }) => topics),
      ]);
      const patterns = new Set(members.map(member => member.subscribedPattern));
      const hasPattern = patterns.size > Number(patterns.has(''));
      const { subscriptions } = group;
      expect([
        NAMES.filter(name => subscriptions.has(name)),
        subscriptions.topicsIn(m.h.metadata.topics).map(({ name }) => name),
        [...subscriptions.patterns.keys()].sort(),
        subscriptions.isHomogeneous,
      ]).toEqual([
        NAMES.filter(name => all.has(name)),
        ['Aa', 'BB'].filter(name => all.has(name)),
        [...patterns].filter(pattern => pattern !== '').sort(),
        hasPattern
          ? patterns.size === 1 && named.length === 0
          : new Set(named).size === all.size && named.length === all.size * members.length,
      ]);
    }
  });
  await fc.assert(property, { numRuns: 300 });
});
