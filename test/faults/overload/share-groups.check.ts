import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Uuid } from '../../../src/common/base/uuid.ts';
import { CompressionType } from '../../../src/common/compression/compression-type.ts';
import { ConfigResourceType } from '../../../src/broker/metadata/config-resource.ts';
import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import { LIST_OFFSETS } from '../../../src/common/protocol/messages/02-list-offsets.ts';
import { CREATE_TOPICS } from '../../../src/common/protocol/messages/19-create-topics.ts';
import { DELETE_RECORDS } from '../../../src/common/protocol/messages/21-delete-records.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { SHARE_GROUP_HEARTBEAT } from '../../../src/common/protocol/messages/76-share-group-heartbeat.ts';
import { SHARE_GROUP_DESCRIBE } from '../../../src/common/protocol/messages/77-share-group-describe.ts';
import { SHARE_ACKNOWLEDGE } from '../../../src/common/protocol/messages/79-share-acknowledge.ts';
import { DESCRIBE_SHARE_GROUP_OFFSETS } from '../../../src/common/protocol/messages/90-describe-share-group-offsets.ts';
import { SHARE_FETCH } from '../../../src/common/protocol/messages/78-share-fetch.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import { AcknowledgeType } from '../../../src/broker/share-delivery/record-state.ts';
import { check, isComing, openPingedClient, waitForCoordinators } from '../../support/wire/pinged-client.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { scrape } from '../../support/metrics/scrape.ts';
import { TURN_MAX_MS } from '../../support/loop-probe/turn-bound.ts';
import type { WireClient } from '../../support/wire/wire-client.ts';
import { LoopWatch } from './loop-watch.ts';

/** All this work is divided over turns, so it must stay far below the bound. */
const SHORT_TURN_MS = 0.4 * TURN_MAX_MS;
const ROUND_MS = 250;
const ROUNDS_MAX = 100;
const { ACCEPT, REJECT } = AcknowledgeType;

let watch: LoopWatch;
let admin: WireClient;
let metricsPort: number;
const connections: WireClient[] = [];

beforeAll(async () => {
  metricsPort = await freePort();
  watch = await LoopWatch.start('share-groups', {
    properties: {
      'offsets.topic.num.partitions': '1',
      'share.coordinator.state.topic.num.partitions': '1',
      'share.coordinator.state.topic.replication.factor': '1',
      'share.coordinator.state.topic.min.isr': '1',
      'metrics.listener': `127.0.0.1:${metricsPort}`,
    },
  });
  admin = await connect();
  await waitForCoordinators(admin);
});

afterAll(async () => {
  for (const connection of connections) connection.close();
  await watch?.dispose();
});

async function connect(): Promise<WireClient> {
  connections.push(await openPingedClient(watch.broker.port));
  return connections.at(-1)!;
}

const listOf = (configs: Record<string, string>) =>
  Object.entries(configs).map(([name, value]) => ({ name, value }));

async function createTopics(
  names: readonly string[],
  configs: Record<string, string> = {},
  numPartitions = 1,
): Promise<void> {
  const topics = names.map(name => ({
    name,
    numPartitions,
    replicationFactor: 1,
    configs: listOf(configs),
  }));
  const answer = await admin.send(CREATE_TOPICS, 7, {
    topics,
    timeoutMs: 60_000,
  });
  for (const { name, errorCode } of answer.topics) check(name, errorCode);
}

/** Writes one batch of `count` records with the same key. */
async function produce(
  name: string,
  count: number,
  size: number,
  compression: CompressionType,
): Promise<void> {
  const builder = new RecordBatchBuilder({ compression });
  for (let i = 0; i < count; i++) {
    // Numbers make the values compress less well than a constant does.
    const value = Buffer.alloc(size, String(Math.sin(i)));
    builder.append({ timestamp: Date.now(), key: Buffer.from('key'), value });
  }
  const topicData = [{ name, partitionData: [{ index: 0, records: builder.build() }] }];
  const answer = await admin.send(PRODUCE, 12, {
    acks: -1,
    timeoutMs: 30_000,
    topicData,
  });
  check('Produce', answer.responses[0]!.partitionResponses[0]!.errorCode);
}

async function endOf(name: string) {
  const topics = [{ name, partitions: [{ partitionIndex: 0, timestamp: -1 }] }];
  const answer = await admin.send(LIST_OFFSETS, 7, { replicaId: -1, topics });
  return answer.topics[0]!.partitions[0]!.offset;
}

class Member {
  epoch = 0;
  topicIds: Uuid[] = [];
  partitionCount = 0;
  private readonly connection: WireClient;
  private readonly ids: { readonly groupId: string; readonly memberId: string };
  private readonly topics: readonly string[];
  private sessionEpoch = 0;

  constructor(connection: WireClient, groupId: string, memberId: string, topics: readonly string[]) {
    this.connection = connection;
    this.ids = { groupId, memberId };
    this.topics = topics;
  }

  /** Epoch 0 joins, -1 leaves. */
  async beat(memberEpoch = this.epoch): Promise<void> {
    const subscribedTopicNames = memberEpoch === 0 ? [...this.topics] : null;
    const body = { ...this.ids, memberEpoch, subscribedTopicNames };
    const answer = await this.connection.send(SHARE_GROUP_HEARTBEAT, 1, body);
    // On a busy machine a heartbeat can time out in the coordinator's queue. Clients send it again.
    if (isComing(answer.errorCode)) return this.beat(memberEpoch);
    check('ShareGroupHeartbeat', answer.errorCode);
    this.epoch = answer.memberEpoch;
    this.topicIds = answer.assignment?.topicPartitions.map(({ topicId }) => topicId) ?? this.topicIds;
    this.partitionCount =
      answer.assignment?.topicPartitions.flatMap(({ partitions }) => partitions).length ??
      this.partitionCount;
  }

  /** Acknowledges the records from `firstOffset` on, and fetches. Returns the size of the records in the answer. */
  async fetch(maxRecords: number, firstOffset = 0, acknowledgeTypes: number[] = []): Promise<number> {
    const lastOffset = firstOffset + acknowledgeTypes.length - 1;
    const acknowledgementBatches =
      lastOffset < firstOffset ? [] : [{ firstOffset, lastOffset, acknowledgeTypes }];
    const answer = await this.connection.send(SHARE_FETCH, 2, {
      ...this.ids,
      shareSessionEpoch: this.sessionEpoch++,
      maxWaitMs: 10_000,
      minBytes: 1,
      maxRecords,
      batchSize: maxRecords,
      topics: [{ topicId: this.topicIds[0]!, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }],
      forgottenTopicsData: [],
    });
    check('ShareFetch', answer.errorCode);
    const { errorCode, acknowledgeErrorCode, records } = answer.responses[0]!.partitions[0]!;
    check('ShareFetch', errorCode || acknowledgeErrorCode);
    return [records ?? []].flat().reduce((sum, { length }) => sum + length, 0);
  }
}

/** All members send heartbeats at the same moment, until they are in one epoch and each has `count` topics. */
async function settle(members: readonly Member[], count: number): Promise<void> {
  for (let round = 0; round < ROUNDS_MAX; round++) {
    await Promise.all(members.map(member => member.beat()));
    if (members.every(({ epoch, topicIds }) => epoch === members[0]!.epoch && topicIds.length >= count))
      return;
    await sleep(ROUND_MS);
  }
  throw new Error(`the group is not stable after ${ROUNDS_MAX} rounds of heartbeats`);
}

/** The only member of a new group, with a new topic of the same name. */
async function loneMember(name: string, configs: Record<string, string>, partitions = 1): Promise<Member> {
  await createTopics([name], {}, partitions);
  const resource = {
    resourceType: ConfigResourceType.GROUP,
    resourceName: name,
    configs: listOf({ 'share.auto.offset.reset': 'earliest', ...configs }),
  };
  const { responses } = await admin.send(INCREMENTAL_ALTER_CONFIGS, 1, { resources: [resource] });
  check('IncrementalAlterConfigs', responses[0]!.errorCode);
  const member = new Member(await connect(), name, 'member', [name]);
  await settle([member], 1);
  return member;
}

/** Runs the loads one after the other, and fails for each one that holds up the broker's event loop. */
async function expectShortTurns(phases: Record<string, () => Promise<unknown>>): Promise<void> {
  for (const [phase, load] of Object.entries(phases)) {
    const figures = await watch.measure(load);
    expect.soft(figures.longestTurnMs, phase).toBeLessThan(SHORT_TURN_MS);
  }
}

const createDeadLetterTopic = (name: string) =>
  createTopics([name], { 'errors.deadletterqueue.group.enable': 'true' });
const withCopies = (name: string) => ({
  'errors.deadletterqueue.topic.name': name,
  'errors.deadletterqueue.copy.record.enable': 'true',
});

test('an acknowledgement that rejects every second of 2,000 records, with copies, takes at most 50 MB', async () => {
  await createDeadLetterTopic('dlq.rejected');
  const member = await loneMember('rejected', withCopies('dlq.rejected'));
  await produce('rejected', 2_000, 480, CompressionType.GZIP);
  await member.fetch(2_000);
  const types = Array.from({ length: 2_000 }, (_, i) => (i % 2 === 0 ? REJECT : ACCEPT));
  const figures = await watch.measure(async () => {
    await member.fetch(0, 0, types);
    await expect.poll(() => endOf('dlq.rejected')).toBe(1_000);
  });
  expect(figures.peakGrowthMiB * 2 ** 20).toBeLessThan(50_000_000);
  expect(figures.longestTurnMs).toBeLessThan(SHORT_TURN_MS);
});

test('letters of a large compressed batch wait in a metric until their topic is created', async () => {
  const member = await loneMember('waiting', withCopies('dlq.waiting'));
  await produce('waiting', 100, 100_000, CompressionType.GZIP);
  await member.fetch(100);
  await member.fetch(0, 0, Array(100).fill(REJECT));
  const name = 'odradek_sharegroup_dead_letters_waiting{sharegroup="waiting",topic="waiting"}';
  const waiting = async () => (await scrape(metricsPort)).get(name);
  expect(await waiting()).toBe(100);
  const figures = await watch.measure(async () => {
    await createDeadLetterTopic('dlq.waiting');
    await expect.poll(waiting).toBeUndefined();
  });
  expect(await endOf('dlq.waiting')).toBe(100);
  expect(figures.longestTurnMs).toBeLessThan(SHORT_TURN_MS);
});

test('waiting letters whose records are deleted are counted in a metric', async () => {
  const member = await loneMember('lost', withCopies('dlq.lost'));
  await produce('lost', 3, 10, CompressionType.NONE);
  await member.fetch(3);
  await member.fetch(0, 0, Array(3).fill(REJECT));
  const topics = [{ name: 'lost', partitions: [{ partitionIndex: 0, offset: 2 }] }];
  await admin.send(DELETE_RECORDS, 2, { topics, timeoutMs: 30_000 });
  const name = 'odradek_sharegroup_dead_letters_lost_total{sharegroup="lost",topic="lost"}';
  await expect.poll(async () => (await scrape(metricsPort)).get(name)).toBe(2);
});

test('key order sends about 1 MB for 941 records of 1 KB with one key', async () => {
  const member = await loneMember('ordered', { 'share.key.order.enable': 'true' });
  await produce('ordered', 941, 1_024, CompressionType.NONE);
  let bytes = await member.fetch(500);
  const figures = await watch.measure(async () => {
    for (let offset = 0; offset < 940; offset++) bytes += await member.fetch(500, offset, [ACCEPT]);
  });
  expect(bytes).toBeGreaterThan(941 * 1_024);
  expect(bytes).toBeLessThan(941 * 1_200);
  expect(figures.longestTurnMs).toBeLessThan(SHORT_TURN_MS);
});

test('200 members with 300 topics each join, are described and leave without a long turn', async () => {
  const groupId = 'large';
  const topics = Array.from({ length: 300 }, (_, i) => `jobs.region-${i}`);
  await createTopics(topics);
  const members: Member[] = [];
  // With different subscriptions each member is assigned each of its topics: more than one batch holds.
  for (let i = 0; i < 200; i++)
    members.push(new Member(await connect(), groupId, `member-${i}`, topics.toSpliced(i, 1)));
  const phases = {
    joining: () => settle(members, topics.length - 1),
    describing: async () => {
      const { groups } = await admin.send(SHARE_GROUP_DESCRIBE, 1, { groupIds: [groupId] });
      const counts = groups[0]!.members.map(({ assignment }) => assignment.topicPartitions.length);
      expect(counts).toEqual(members.map(() => topics.length - 1));
    },
    leaving: () => Promise.all(members.map(member => member.beat(-1))),
  };
  await expectShortTurns(phases);
});

test('one member fetches and acknowledges 5,000 partitions, and their offsets are described', async () => {
  const name = 'wide';
  const indexes = Array.from({ length: 5_000 }, (_, index) => index);
  const member = await loneMember(name, {}, indexes.length);
  await expect
    .poll(() => member.beat().then(() => member.partitionCount), { interval: ROUND_MS })
    .toBe(indexes.length);
  const produceToAll = async () => {
    const builder = new RecordBatchBuilder();
    builder.append({ timestamp: Date.now(), key: null, value: Buffer.from('job') });
    const records = builder.build();
    const topicData = [{ name, partitionData: indexes.map(index => ({ index, records })) }];
    const answer = await admin.send(PRODUCE, 12, {
      acks: -1,
      timeoutMs: 60_000,
      topicData,
    });
    for (const { errorCode } of answer.responses[0]!.partitionResponses) check('Produce', errorCode);
  };
  const connection = await connect();
  let sessionEpoch = 0;
  /** A request for all partitions. With `accepted` it accepts the record at this offset of each. */
  const request = (accepted?: number) => {
    const acknowledgementBatches =
      accepted === undefined
        ? []
        : [{ firstOffset: accepted, lastOffset: accepted, acknowledgeTypes: [ACCEPT] }];
    const partitions = indexes.map(partitionIndex => ({ partitionIndex, acknowledgementBatches }));
    const topics = [{ topicId: member.topicIds[0]!, partitions }];
    return { groupId: name, memberId: 'member', shareSessionEpoch: sessionEpoch++, topics };
  };
  /** Returns the number of partitions with acquired records. */
  const fetch = async (accepted?: number) => {
    const limits = { maxWaitMs: 1_000, minBytes: 1, maxRecords: 10_000, batchSize: 500 };
    const body = { ...request(accepted), ...limits, forgottenTopicsData: [] };
    const answer = await connection.send(SHARE_FETCH, 2, body);
    check('ShareFetch', answer.errorCode);
    const partitions = answer.responses.flatMap(topic => topic.partitions);
    for (const each of partitions) check('ShareFetch', each.errorCode || each.acknowledgeErrorCode);
    return partitions.filter(({ acquiredRecords }) => acquiredRecords.length > 0).length;
  };
  const fetchAll = async () => {
    for (let acquired = 0; acquired < indexes.length;) acquired += await fetch();
  };
  await produceToAll();
  await expectShortTurns({
    'the first fetches': fetchAll,
    acknowledging: async () => {
      const answer = await connection.send(SHARE_ACKNOWLEDGE, 2, request(0));
      expect(answer.responses[0]!.partitions.map(({ errorCode }) => errorCode)).toEqual(indexes.map(() => 0));
    },
  });
  await produceToAll();
  await expectShortTurns({
    'fetching all at once': async () => expect(await fetch()).toBe(indexes.length),
    'acknowledging with a fetch': async () => expect(await fetch(1)).toBe(0),
    'describing offsets': async () => {
      const { groups } = await admin.send(DESCRIBE_SHARE_GROUP_OFFSETS, 1, {
        groups: [{ groupId: name, topics: null }],
      });
      expect(groups[0]!.topics[0]!.partitions.map(({ lag }) => lag)).toEqual(indexes.map(() => 0));
    },
    'closing the session and opening another': async () => {
      const body = { ...request(), shareSessionEpoch: -1, topics: [] };
      check('ShareAcknowledge', (await connection.send(SHARE_ACKNOWLEDGE, 2, body)).errorCode);
      sessionEpoch = 0;
      expect(await fetch()).toBe(0);
    },
  });
});
