import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ConfigResourceType } from '../../../src/broker/metadata/config-resource.ts';
import { CREATE_TOPICS } from '../../../src/common/protocol/messages/19-create-topics.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { LIST_GROUPS } from '../../../src/common/protocol/messages/16-list-groups.ts';
import { LEAVE_GROUP } from '../../../src/common/protocol/messages/13-leave-group.ts';
import { CONSUMER_GROUP_DESCRIBE } from '../../../src/common/protocol/messages/69-consumer-group-describe.ts';
import { check, openPingedClient, waitForCoordinators } from '../../support/wire/pinged-client.ts';
import { joinClassic, syncClassic } from './classic-member.ts';
import { consumerMember, type Member, settle, streamsThread } from '../../support/groups/large-groups.ts';
import { TURN_MAX_MS } from '../../support/loop-probe/turn-bound.ts';
import type { WireClient } from '../../support/wire/wire-client.ts';
import { LoopWatch } from './loop-watch.ts';

/** All this work is divided over turns, so it must stay far below the bound. */
const SHORT_TURN_MS = 0.4 * TURN_MAX_MS;
const LIVE_GROWTH_MIB_MAX = 100;
const PEAK_GROWTH_MIB_MAX = 400;
const MEMBERS = 1_000;
const TOPICS = Array.from({ length: 500 }, (_, i) => `orders.region-${i}.events`);
const PARTITIONS = 2;
/** Of the topics `wide` and `wide-changelog`. */
const WIDE_PARTITIONS = 50;
const SHORT_SESSION_MS = 4_000;

let watch: LoopWatch;
const connections: WireClient[] = [];

beforeAll(async () => {
  watch = await LoopWatch.start('large-groups', {
    properties: {
      'offsets.topic.num.partitions': '3',
      'group.initial.rebalance.delay.ms': '1000',
      'group.consumer.heartbeat.interval.ms': '1000',
      'group.consumer.min.heartbeat.interval.ms': '1000',
      'group.consumer.min.session.timeout.ms': String(SHORT_SESSION_MS),
      'group.streams.initial.rebalance.delay.ms': '0',
      'group.streams.num.standby.replicas': '1',
    },
  });
  for (let i = 0; i < MEMBERS; i++) connections.push(await openPingedClient(watch.broker.port));
  const topics = [
    ...TOPICS.map(name => ({ name, numPartitions: PARTITIONS, replicationFactor: 1 })),
    ...['wide', 'wide-changelog'].map(name => ({
      name,
      numPartitions: WIDE_PARTITIONS,
      replicationFactor: 1,
    })),
  ];
  const body = { topics, timeoutMs: 100_000 };
  const created = await connections[0]!.send(CREATE_TOPICS, 7, body);
  for (const { name, errorCode } of created.topics) check(name, errorCode);
  await waitForCoordinators(connections[0]!);
});

afterAll(async () => {
  for (const connection of connections) connection.close();
  await watch?.dispose();
});

/** Runs `load`, and fails if it holds up the broker's event loop or takes much memory. */
async function harmless(name: string, load: () => Promise<unknown>): Promise<void> {
  const figures = await watch.measure(load);
  expect.soft(figures.longestTurnMs, `the longest turn, ${name}`).toBeLessThan(SHORT_TURN_MS);
  expect.soft(figures.liveGrowthMiB, `the growth of memory, ${name}`).toBeLessThan(LIVE_GROWTH_MIB_MAX);
  expect.soft(figures.peakGrowthMiB, `the peak of memory, ${name}`).toBeLessThan(PEAK_GROWTH_MIB_MAX);
}

const leaveAll = (members: readonly Member[]) => Promise.all(members.map(member => member.leave()));

async function stateOf(groupId: string): Promise<string | undefined> {
  const { groups } = await connections[0]!.send(LIST_GROUPS, 5, {});
  return groups.find(group => group.groupId === groupId)?.groupState;
}

describe('a consumer group of 1,000 members with 500 topic names each', () => {
  const count = TOPICS.length * PARTITIONS;

  test.each([
    ['the same topics', () => TOPICS],
    ['different topics', (index: number) => TOPICS.with(index % TOPICS.length, `own-${index}`)],
  ])('joins and leaves, with %s', async (groupId, topicsOf) => {
    const members = connections.map((each, index) =>
      consumerMember(each, groupId, topicsOf(index), 'uniform'),
    );
    await harmless('joining', () => settle(members, count));
    await harmless('leaving', () => leaveAll(members));
    expect(await stateOf(groupId)).toBe('Empty');
  });

  test('is described, and one LeaveGroup removes all its members', async () => {
    const groupId = 'removed';
    const topicsOf = (index: number) => TOPICS.with(index % TOPICS.length, `own-${index}`);
    const members = connections.map((each, index) =>
      consumerMember(each, groupId, topicsOf(index), 'uniform'),
    );
    await settle(members, count);
    const admin = connections[0]!;
    await harmless('describing', async () => {
      const described = (await admin.send(CONSUMER_GROUP_DESCRIBE, 1, { groupIds: [groupId] })).groups[0]!
        .members;
      expect(described.map(({ memberId }) => memberId).sort()).toEqual(
        members.map(({ memberId }) => memberId).sort(),
      );
      expect(described.every(each => each.subscribedTopicNames.length === TOPICS.length)).toBe(true);
    });
    await harmless('removing', async () => {
      const request = { groupId, members: members.map(({ memberId }) => ({ memberId })) };
      const answer = await admin.send(LEAVE_GROUP, 5, request);
      expect(answer.members.map(({ errorCode }) => errorCode)).toEqual(members.map(() => 0));
    });
    expect(await stateOf(groupId)).toBe('Empty');
  });

  test('joins with the assignor `range`, and expires at one moment', async () => {
    const groupId = 'expiring';
    const members = connections.map(each => consumerMember(each, groupId, TOPICS, 'range'));
    await harmless('joining', () => settle(members, count));
    const configs = [{ name: 'consumer.session.timeout.ms', value: String(SHORT_SESSION_MS) }];
    const resources = [{ resourceType: ConfigResourceType.GROUP, resourceName: groupId, configs }];
    const { responses } = await connections[0]!.send(INCREMENTAL_ALTER_CONFIGS, 1, { resources });
    check('IncrementalAlterConfigs', responses[0]!.errorCode);
    await Promise.all(members.map(member => member.beat()));
    await harmless('expiring', async () => {
      // All sessions end while the broker is stopped, so their timers fire in one turn.
      process.kill(watch.broker.pid, 'SIGSTOP');
      await sleep(SHORT_SESSION_MS);
      process.kill(watch.broker.pid, 'SIGCONT');
      await expect.poll(() => stateOf(groupId)).toBe('Empty');
    });
  });
});

test('a streams group of 400 threads with 2,500 tasks and endpoints joins and leaves', async () => {
  const subtopologies = Array.from({ length: 50 }, (_, id) => ({
    subtopologyId: String(id),
    sourceTopics: ['wide'],
    sourceTopicRegex: [],
    stateChangelogTopics: [{ name: 'wide-changelog', partitions: 0, replicationFactor: 0, topicConfigs: [] }],
    repartitionSinkTopics: [],
    repartitionSourceTopics: [],
    copartitionGroups: [],
  }));
  const tasks = subtopologies.length * WIDE_PARTITIONS;
  const threads = connections
    .slice(0, 400)
    .map((each, index) => streamsThread(each, 'streams', `host-${index >> 2}`, { epoch: 0, subtopologies }));
  await harmless('joining', async () => {
    // Until the second assignment, the threads that joined first own all tasks.
    do await settle(threads, tasks);
    while (threads.some(({ owned }) => owned.length === 0));
    await Promise.all(threads.map(thread => thread.beat()));
  });
  expect(new Set(threads.map(({ knownPartitions }) => knownPartitions))).toEqual(new Set([tasks]));
  await harmless('leaving', () => leaveAll(threads));
  expect(await stateOf('streams')).toBe('Empty');
});

test('a classic group of 1,000 members with 2,000 partitions rebalances', async () => {
  const shape = { groupId: 'classic', topic: 'wide', partitions: 2_000 };
  await harmless('joining', async () => {
    const memberIds = connections.map(() => '');
    let owned: number[] = [];
    // A member that comes after the initial delay starts another generation.
    while (owned.length !== shape.partitions) {
      const parts = await Promise.all(
        connections.map(async (connection, index) => {
          const joined = await joinClassic(connection, shape, memberIds[index]);
          memberIds[index] = joined.memberId;
          return (await syncClassic(connection, shape, joined)) ?? [];
        }),
      );
      owned = parts.flat();
    }
  });
  expect(await stateOf('classic')).toBe('Stable');
});
