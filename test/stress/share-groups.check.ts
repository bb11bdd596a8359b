import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Uuid } from '../../src/base/uuid.ts';
import { CompressionType } from '../../src/compression/compression-type.ts';
import { ConfigResourceType } from '../../src/metadata/config-resource.ts';
import { ProduceRequest, ProduceResponse } from '../../src/protocol/messages/00-produce.ts';
import { ListOffsetsRequest, ListOffsetsResponse } from '../../src/protocol/messages/02-list-offsets.ts';
import { CreateTopicsRequest, CreateTopicsResponse } from '../../src/protocol/messages/19-create-topics.ts';
import {
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
} from '../../src/protocol/messages/44-incremental-alter-configs.ts';
import {
  ShareGroupHeartbeatRequest,
  ShareGroupHeartbeatResponse,
} from '../../src/protocol/messages/76-share-group-heartbeat.ts';
import { ShareFetchRequest, ShareFetchResponse } from '../../src/protocol/messages/78-share-fetch.ts';
import { RecordBatchBuilder } from '../../src/record/record-batch-builder.ts';
import { AcknowledgeType } from '../../src/share-delivery/record-state.ts';
import { BenchConnection, check, isComing, waitForCoordinators } from '../bench/bench-connection.ts';
import { freePort } from '../support/free-ports.ts';
import { scrape } from '../unit/server/metrics/scrape.ts';
import { LoopWatch } from './loop-watch.ts';

const TURN_MS_MAX = 100;
const ROUND_MS = 250;
const ROUNDS_MAX = 100;
const { ACCEPT, REJECT } = AcknowledgeType;

let watch: LoopWatch;
let admin: BenchConnection;
let metricsPort: number;
const connections: BenchConnection[] = [];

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

async function connect(): Promise<BenchConnection> {
  connections.push(await BenchConnection.open(watch.broker.port));
  return connections.at(-1)!;
}

const listOf = (configs: Record<string, string>) =>
  Object.entries(configs).map(([name, value]) => ({ name, value }));

async function createTopics(names: readonly string[], configs: Record<string, string> = {}): Promise<void> {
  const topics = names.map(name => ({
    name,
    numPartitions: 1,
    replicationFactor: 1,
    configs: listOf(configs),
  }));
  const answer = await admin.send(CreateTopicsRequest, CreateTopicsResponse, 7, {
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
  const answer = await admin.send(ProduceRequest, ProduceResponse, 12, {
    acks: -1,
    timeoutMs: 30_000,
    topicData,
  });
  check('Produce', answer.responses[0]!.partitionResponses[0]!.errorCode);
}

async function endOf(name: string) {
  const topics = [{ name, partitions: [{ partitionIndex: 0, timestamp: -1 }] }];
  const answer = await admin.send(ListOffsetsRequest, ListOffsetsResponse, 7, { replicaId: -1, topics });
  return answer.topics[0]!.partitions[0]!.offset;
}

class Member {
  epoch = 0;
  topicIds: Uuid[] = [];
  private readonly connection: BenchConnection;
  private readonly ids: { readonly groupId: string; readonly memberId: string };
  private readonly topics: readonly string[];
  private sessionEpoch = 0;

  constructor(connection: BenchConnection, groupId: string, memberId: string, topics: readonly string[]) {
    this.connection = connection;
    this.ids = { groupId, memberId };
    this.topics = topics;
  }

  /** Epoch 0 joins, -1 leaves. */
  async beat(memberEpoch = this.epoch): Promise<void> {
    const subscribedTopicNames = memberEpoch === 0 ? [...this.topics] : null;
    const body = { ...this.ids, memberEpoch, subscribedTopicNames };
    const answer = await this.connection.send(
      ShareGroupHeartbeatRequest,
      ShareGroupHeartbeatResponse,
      1,
      body,
    );
    // On a busy machine a heartbeat can time out in the coordinator's queue. Clients send it again.
    if (isComing(answer.errorCode)) return this.beat(memberEpoch);
    check('ShareGroupHeartbeat', answer.errorCode);
    this.epoch = answer.memberEpoch;
    this.topicIds = answer.assignment?.topicPartitions.map(({ topicId }) => topicId) ?? this.topicIds;
  }

  /** Acknowledges the records from `firstOffset` on, and fetches. Returns the size of the records in the answer. */
  async fetch(maxRecords: number, firstOffset = 0, acknowledgeTypes: number[] = []): Promise<number> {
    const lastOffset = firstOffset + acknowledgeTypes.length - 1;
    const acknowledgementBatches =
      lastOffset < firstOffset ? [] : [{ firstOffset, lastOffset, acknowledgeTypes }];
    const answer = await this.connection.send(ShareFetchRequest, ShareFetchResponse, 2, {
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
async function loneMember(name: string, configs: Record<string, string>): Promise<Member> {
  await createTopics([name]);
  const resource = {
    resourceType: ConfigResourceType.GROUP,
    resourceName: name,
    configs: listOf({ 'share.auto.offset.reset': 'earliest', ...configs }),
  };
  const types = [IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse] as const;
  const { responses } = await admin.send(...types, 1, { resources: [resource] });
  check('IncrementalAlterConfigs', responses[0]!.errorCode);
  const member = new Member(await connect(), name, 'member', [name]);
  await settle([member], 1);
  return member;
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
  expect(figures.longestTurnMs).toBeLessThan(TURN_MS_MAX);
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
  expect(figures.longestTurnMs).toBeLessThan(TURN_MS_MAX);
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
  expect(figures.longestTurnMs).toBeLessThan(TURN_MS_MAX);
});

test('200 members with 300 topics each join and leave without a long turn', async () => {
  const groupId = 'large';
  const topics = Array.from({ length: 300 }, (_, i) => `jobs.region-${i}`);
  await createTopics(topics);
  const members: Member[] = [];
  // With different subscriptions each member is assigned each of its topics: more than one batch holds.
  for (let i = 0; i < 200; i++)
    members.push(new Member(await connect(), groupId, `member-${i}`, topics.toSpliced(i, 1)));
  const phases = {
    joining: () => settle(members, topics.length - 1),
    leaving: () => Promise.all(members.map(member => member.beat(-1))),
  };
  for (const [phase, load] of Object.entries(phases)) {
    const figures = await watch.measure(load);
    expect.soft(figures.longestTurnMs, phase).toBeLessThan(TURN_MS_MAX);
  }
});
