import { describe, expect, test } from 'vitest';
import { Errors } from '../../../../../../src/common/protocol/errors.ts';
import { ConsumerMembers } from '../consumer/consumer-members.ts';
import type { GroupHarness } from '../group-harness.ts';
import { ShareMembers } from '../share/share-members.ts';
import { StreamsMembers } from '../streams/streams-members.ts';

interface Members {
  beat(memberId: string, options?: { epoch: number }): Promise<unknown>;
  describe(): unknown;
}

async function expectRemoval(members: Members, { partitions, clock }: GroupHarness): Promise<void> {
  await members.beat('a');
  partitions.failWith = Errors.NOT_ENOUGH_REPLICAS;
  await members.beat('a', { epoch: -1 });
  partitions.failWith = undefined;
  expect(members.describe()).toHaveProperty('members.a');
  await clock.pass(60_000);
  expect(members.describe()).toMatchObject({ state: 'Empty' });
}

describe('a member whose leave could not be written is removed when its session ends', () => {
  test('from a consumer group', async () => {
    const members = await ConsumerMembers.started();
    await expectRemoval(members, members.h);
  });

  test('from a share group', async () => {
    const members = await ShareMembers.started();
    await expectRemoval(members, members.h);
  });

  test('from a streams group', async () => {
    const members = await StreamsMembers.started();
    await expectRemoval(members, members.m.h);
  });
});
