import { beforeEach, describe, expect, test } from 'vitest';
import { ByteWriter } from '../../../../../../src/common/base/bytes/byte-writer.ts';
import { assignedPartitionsOf } from '../../../../../../src/broker/coordinator/group/classic/consumer-protocol.ts';
import { codecOf } from '../../../../../../src/common/protocol/codec.ts';
import {
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription,
} from '../../../../../../src/common/protocol/records/data.ts';
import { ConsumerMembers } from './consumer-members.ts';

let m: ConsumerMembers;

beforeEach(async () => {
  m = await ConsumerMembers.started();
  m.topic('t', 4);
});

/** The metadata of a consumer of `t` that has `owned`. */
function subscription(owned: readonly number[] = []): Buffer {
  const writer = new ByteWriter();
  writer.int16(3);
  codecOf(ConsumerProtocolSubscription, 3).encode(writer, {
    topics: ['t'],
    ownedPartitions: owned.length === 0 ? [] : [{ topic: 't', partitions: [...owned] }],
  });
  return writer.concat();
}

function assignment(partitions: readonly number[]): Buffer {
  const writer = new ByteWriter();
  writer.int16(3);
  codecOf(ConsumerProtocolAssignment, 3).encode(writer, {
    assignedPartitions: [{ topic: 't', partitions: [...partitions] }],
  });
  return writer.concat();
}

/** A classic group with one member, which has all partitions. Returns its id. */
async function classicMember(): Promise<string> {
  const { memberId, answer } = await m.h.joinNew({ metadata: subscription() });
  await m.h.clock.pass(6_000);
  const { generationId } = answer.get();
  const synced = m.h.sync(memberId, generationId!, { [memberId]: assignment([0, 1, 2, 3]) });
  await m.h.clock.settle();
  expect(synced.get().error).toBe('NONE');
  return memberId;
}

async function rejoin(memberId: string, owned: readonly number[]): Promise<number> {
  const joined = m.h.join({ memberId, metadata: subscription(owned) });
  await m.h.clock.settle();
  expect(joined.get().error).toBe('NONE');
  return joined.get().generationId!;
}

async function partitionsOf(memberId: string, generationId: number): Promise<number[]> {
  const synced = m.h.sync(memberId, generationId);
  await m.h.clock.settle();
  expect(synced.get().error).toBe('NONE');
  return [...(assignedPartitionsOf([synced.get().assignment!])!.get('t') ?? [])];
}

describe('a classic group', () => {
  test('takes in members of the consumer protocol, and is classic again when they have left', async () => {
    const old = await classicMember();
    expect(await m.beat('new')).toMatchObject({ error: 'NONE', assignment: {} });
    expect(m.h.state()).toBe('GROUP_ID_NOT_FOUND');
    // The old member is told to join again, and to give up what is not its own any more.
    expect(await m.h.heartbeat(old, 1)).toBe('REBALANCE_IN_PROGRESS');
    const first = await rejoin(old, [0, 1, 2, 3]);
    expect(await partitionsOf(old, first)).toHaveLength(2);
    expect(await m.beat('new', { epoch: 2 })).toMatchObject({ assignment: undefined });
    expect(await m.h.heartbeat(old, first)).toBe('REBALANCE_IN_PROGRESS');
    const kept = await partitionsOf(old, first);
    const second = await rejoin(old, kept);
    expect(second).toBe(2);
    expect(await partitionsOf(old, second)).toEqual(kept);
    expect(await m.h.heartbeat(old, second)).toBe('NONE');
    const rest = [0, 1, 2, 3].filter(partition => !kept.includes(partition));
    expect(await m.beat('new', { epoch: 2 })).toMatchObject({ epoch: 2, assignment: { t: rest } });
    expect(await m.h.commit(5, { memberId: old, generationId: 2, partition: kept[0]! })).toBe('NONE');
    // The way back.
    await m.beat('new', { epoch: -1 });
    await m.h.clock.pass(1);
    expect(m.describe()).toBe('GROUP_ID_NOT_FOUND');
    expect(m.h.state()).toBe('PreparingRebalance');
    expect(await m.h.heartbeat(old, 2)).toBe('REBALANCE_IN_PROGRESS');
    expect(await rejoin(old, kept)).toBe(3);
    await m.h.failOver();
    expect(m.h.state()).toBe('Stable');
  });

  test('sends members that wait for each other into the consumer group', async () => {
    await classicMember();
    const { answer } = await m.h.joinNew({ metadata: subscription() });
    await m.beat('new');
    expect(answer.get().error).toBe('REBALANCE_IN_PROGRESS');
  });

  test('stays as it is if the policy says so, or its members are no consumers', async () => {
    m.h.consumerConfig = { ...m.h.consumerConfig, migrationPolicy: 'downgrade' };
    const old = await classicMember();
    expect((await m.beat('new')).error).toBe('GROUP_ID_NOT_FOUND');
    expect(await m.h.heartbeat(old, 1)).toBe('NONE');
    m.h.consumerConfig = { ...m.h.consumerConfig, migrationPolicy: 'bidirectional' };
    await m.h.stable(1, { group: 'connect', type: 'connect' });
    expect((await m.beat('new', { group: 'connect' })).error).toBe('GROUP_ID_NOT_FOUND');
  });
});

describe('a member of the classic protocol in a consumer group', () => {
  test('joins unless the policy forbids it', async () => {
    await m.beat('new');
    const { memberId, answer } = await m.h.joinNew({ metadata: subscription() });
    expect(answer.get()).toMatchObject({ error: 'NONE', generationId: 3, protocolType: 'consumer' });
    expect(await partitionsOf(memberId, 3)).toEqual([]);
    m.h.consumerConfig = { ...m.h.consumerConfig, migrationPolicy: 'disabled' };
    const refused = m.h.join({ metadata: subscription() });
    await m.h.clock.settle();
    expect(refused.get().error).toBe('INCONSISTENT_GROUP_PROTOCOL');
  });

  /** With the policy `upgrade`: a classic member that has two of the four partitions, beside the member `new`. */
  async function halfOwner(): Promise<{ old: string; kept: number[] }> {
    m.h.consumerConfig = { ...m.h.consumerConfig, migrationPolicy: 'upgrade' };
    const old = await classicMember();
    await m.beat('new');
    const kept = await partitionsOf(old, await rejoin(old, [0, 1, 2, 3]));
    expect(await partitionsOf(old, await rejoin(old, kept))).toHaveLength(2);
    return { old, kept };
  }

  test('gets the partitions of the last other member when that leaves', async () => {
    const { old, kept } = await halfOwner();
    await m.beat('new', { epoch: -1 });
    expect(await m.h.heartbeat(old, 2)).toBe('REBALANCE_IN_PROGRESS');
    const generationId = await rejoin(old, kept);
    expect(await partitionsOf(old, generationId)).toEqual([0, 1, 2, 3]);
    expect(await m.h.heartbeat(old, generationId)).toBe('NONE');
  });

  test('gets new partitions as the last member, when the assignment interval is over', async () => {
    const { old, kept } = await halfOwner();
    await m.beat('new', { epoch: -1 });
    const generationId = await rejoin(old, kept);
    await partitionsOf(old, generationId);
    m.h.consumerConfig = {
      ...m.h.consumerConfig,
      assignmentIntervalMs: { value: 1_000, min: 0, max: 1_000 },
    };
    m.topic('t', 5);
    expect(await m.h.heartbeat(old, generationId)).toBe('NONE');
    await m.h.clock.pass(1_000);
    expect(await m.h.heartbeat(old, generationId)).toBe('REBALANCE_IN_PROGRESS');
    expect(await partitionsOf(old, await rejoin(old, [0, 1, 2, 3]))).toEqual([0, 1, 2, 3, 4]);
  });

  test('leaves, and is removed when it does not join again in time', async () => {
    await m.beat('new');
    const { memberId } = await m.h.joinNew({ metadata: subscription(), rebalanceTimeoutMs: 8_000 });
    await partitionsOf(memberId, 3);
    m.topic('t', 5);
    await m.beat('new', { epoch: 2, owned: { t: [0, 1, 2, 3] } });
    expect(await m.h.heartbeat(memberId, 3)).toBe('REBALANCE_IN_PROGRESS');
    await m.h.clock.pass(8_000);
    expect(await m.h.heartbeat(memberId, 3)).toBe('UNKNOWN_MEMBER_ID');
    const other = await m.h.joinNew({ metadata: subscription() });
    expect(await m.h.leave([{ memberId: other.memberId }, { memberId: 'x' }])).toEqual([
      'NONE',
      'UNKNOWN_MEMBER_ID',
    ]);
  });
});
