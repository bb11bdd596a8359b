import { afterAll, beforeAll, expect, it } from 'vitest';
import { ConfigResourceType } from '../../../../src/broker/metadata/config-resource.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../../src/common/protocol/messages/00-produce.ts';
import { CREATE_TOPICS } from '../../../../src/common/protocol/messages/19-create-topics.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { SHARE_FETCH } from '../../../../src/common/protocol/messages/78-share-fetch.ts';
import { SHARE_ACKNOWLEDGE } from '../../../../src/common/protocol/messages/79-share-acknowledge.ts';
import { RecordBatchBuilder } from '../../../../src/common/record/record-batch-builder.ts';
import { AcknowledgeType, RecordState } from '../../../../src/broker/share-delivery/record-state.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';
import { runTool } from '../../../support/commands/tool-runner.ts';
import { untilPasses } from '../../../support/runner/until.ts';
import { WireClient } from '../../../support/wire/wire-client.ts';

/* Share groups over real sockets, on a broker with its own share coordinator. */

const GROUP = 'workers';

let broker: TestBroker;
let admin: WireClient;
let topicId = '';

beforeAll(async () => {
  broker = await TestBroker.start({
    properties: {
      'share.coordinator.state.topic.num.partitions': '1',
      'share.coordinator.state.topic.replication.factor': '1',
      'share.coordinator.state.topic.min.isr': '1',
      // A throttle time of the request quota could then outlast the locks.
      'quota.window.size.seconds': '60',
    },
  });
  admin = await WireClient.open(broker.port);
  const topics = [{ name: 'jobs', numPartitions: 1, replicationFactor: 1 }];
  await admin.send(CREATE_TOPICS, 7, { topics, timeoutMs: 5000 });
  const configs = Object.entries({ 'share.auto.offset.reset': 'earliest', 'share.key.order.enable': 'true' });
  const resource = {
    resourceType: ConfigResourceType.GROUP,
    resourceName: GROUP,
    configs: configs.map(([name, value]) => ({ name, value, configOperation: 0 })),
  };
  const altered = await admin.send(INCREMENTAL_ALTER_CONFIGS, 1, {
    resources: [resource],
  });
  expect(altered.responses[0]?.errorCode).toBe(Errors.NONE);
  const { metadata, replicaManager, shareStatePersister } = broker.services;
  await untilPasses(() => expect(replicaManager.partition('jobs', 0)?.isLeader).toBe(true), {
    timeout: 10_000,
  });
  topicId = metadata().topics.topic('jobs')!.id;
  // As the group coordinator does for the first member that subscribes.
  const partitions = [{ partition: 0, stateEpoch: 1, startOffset: -1 }];
  await untilPasses(
    async () => {
      const { results } = await shareStatePersister.initialize({
        groupId: GROUP,
        topics: [{ topicId, partitions }],
      });
      expect(results[0]?.partitions[0]?.errorCode).toBe(Errors.NONE);
    },
    { timeout: 10_000 },
  );
}, 60_000);

afterAll(async () => {
  admin?.close();
  await broker?.close();
});

async function produce(...keys: string[]): Promise<void> {
  const builder = new RecordBatchBuilder();
  for (const key of keys)
    builder.append({ timestamp: Date.now(), key: Buffer.from(key), value: Buffer.from('job') });
  const answer = await admin.send(PRODUCE, 12, {
    acks: -1,
    timeoutMs: 5_000,
    topicData: [{ name: 'jobs', partitionData: [{ index: 0, records: builder.build() }] }],
  });
  expect(answer.responses[0]?.partitionResponses[0]?.errorCode).toBe(Errors.NONE);
}

/** A member with a connection of its own. */
class Member {
  readonly client: WireClient;
  private readonly memberId: string;
  private epoch = 0;
  /** The throttle time of the last answer. */
  throttleMs = 0;

  private constructor(client: WireClient, memberId: string) {
    this.client = client;
    this.memberId = memberId;
  }

  static async connect(memberId: string): Promise<Member> {
    return new Member(await WireClient.open(broker.port), memberId);
  }

  /** The offsets that it acquires, as ranges with their delivery count. */
  async fetch(version = 2, fields: object = {}): Promise<string[]> {
    const answer = await this.client.send(
      SHARE_FETCH,
      version,
      {
        groupId: GROUP,
        memberId: this.memberId,
        shareSessionEpoch: this.epoch,
        maxWaitMs: 5_000,
        minBytes: 1,
        maxRecords: 100,
        batchSize: 100,
        topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }],
        forgottenTopicsData: [],
        ...fields,
      },
      this.memberId,
    );
    if (answer.errorCode !== Errors.NONE) return [`error ${answer.errorCode}`];
    this.throttleMs = answer.throttleTimeMs;
    this.epoch++;
    return answer.responses.flatMap(({ partitions }) =>
      partitions.flatMap(({ errorCode, acquiredRecords }) =>
        errorCode === Errors.NONE
          ? acquiredRecords.map(({ firstOffset, lastOffset, deliveryCount }) => {
              return `${firstOffset}-${lastOffset}:${deliveryCount}`;
            })
          : [`error ${errorCode}`],
      ),
    );
  }

  async acknowledge(type: number, first: number, last = first): Promise<number | undefined> {
    const acknowledgementBatches = [{ firstOffset: first, lastOffset: last, acknowledgeTypes: [type] }];
    const answer = await this.client.send(
      SHARE_ACKNOWLEDGE,
      2,
      {
        groupId: GROUP,
        memberId: this.memberId,
        shareSessionEpoch: this.epoch++,
        topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }],
      },
      this.memberId,
    );
    this.throttleMs = answer.throttleTimeMs ?? 0;
    return answer.responses[0]?.partitions[0]?.errorCode;
  }
}

it('members divide the records of a partition, and keep the order of its keys', async () => {
  const ann = await Member.connect('ann');
  const ben = await Member.connect('ben');
  await produce('x', 'y', 'x', 'z');
  expect(await ann.fetch()).toEqual(['0-1:1', '3-3:1']);
  const waiting = ben.fetch();
  expect(await ann.acknowledge(AcknowledgeType.ACCEPT, 0)).toBe(Errors.NONE);
  expect(await waiting).toEqual(['2-2:1']);
  expect(await ben.acknowledge(AcknowledgeType.ACCEPT, 3)).toBe(Errors.INVALID_RECORD_STATE);
  // What a member had comes back when its connection breaks.
  const back = ben.fetch();
  ann.client.close();
  expect(await back).toEqual(['1-1:2', '3-3:2']);
  expect(await ben.acknowledge(AcknowledgeType.ACCEPT, 1, 3)).toBe(Errors.NONE);
  ben.client.close();
});

/** Sets a quota for the member of this name, and produces one record. Returns the member and the record's offset. */
async function limitedMember(name: string, quota: string): Promise<[Member, number]> {
  expect((await runTool(['quota', 'set', quota, '--client', name, '-b', broker.bootstrap])).stderr).toBe('');
  await produce(name.repeat(1_000));
  const { logEndOffset } = broker.services.logManager.getLog({ topic: 'jobs', partition: 0 })!;
  return [await Member.connect(name), Number(logEndOffset) - 1];
}

it('a member above its byte rate acquires nothing, and its acknowledgements take effect', async () => {
  const [dan, offset] = await limitedMember('dan', 'consumer_byte_rate=1');
  expect([await dan.fetch(), dan.throttleMs]).toEqual([[`${offset}-${offset}:1`], 0]);
  await produce('next');
  const acknowledgementBatches = [
    { firstOffset: offset, lastOffset: offset, acknowledgeTypes: [AcknowledgeType.ACCEPT] },
  ];
  const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }];
  expect([await dan.fetch(2, { topics }), dan.throttleMs]).toEqual([[], 1_000]);
  dan.client.close();
  const other = await Member.connect('other');
  expect(await other.fetch()).toEqual([`${offset + 1}-${offset + 1}:1`]);
  expect(await other.acknowledge(AcknowledgeType.ACCEPT, offset + 1)).toBe(Errors.NONE);
  other.client.close();
});

it('a member above its request quota can acknowledge long before its locks run out', async () => {
  const [eve, offset] = await limitedMember('eve', 'request_percentage=0.0000001');
  expect([await eve.fetch(), eve.throttleMs]).toEqual([[`${offset}-${offset}:1`], 1_000]);
  expect([await eve.acknowledge(AcknowledgeType.ACCEPT, offset), eve.throttleMs]).toEqual([
    Errors.NONE,
    1_000,
  ]);
  eve.client.close();
});

it('a session is refused where its epoch is wrong, and a renewal that fetches', async () => {
  const cas = await Member.connect('cas');
  expect(await cas.fetch(1, { shareSessionEpoch: 7 })).toEqual([`error ${Errors.SHARE_SESSION_NOT_FOUND}`]);
  expect(await cas.fetch(2, { maxWaitMs: 0 })).toEqual([]);
  expect(await cas.fetch(2, { shareSessionEpoch: 7 })).toEqual([
    `error ${Errors.INVALID_SHARE_SESSION_EPOCH}`,
  ]);
  expect(await cas.fetch(2, { isRenewAck: true })).toEqual([`error ${Errors.INVALID_REQUEST}`]);
  cas.client.close();
});

it('a reset takes effect while an old session lasts, and a start beyond the end skips nothing', async () => {
  const { shareStatePersister, replicaManager } = broker.services;
  const reset = (startOffset: number) =>
    shareStatePersister.initialize({
      groupId: GROUP,
      topics: [{ topicId, partitions: [{ partition: 0, stateEpoch: 1, startOffset }] }],
    });
  const members = await Promise.all(['old', 'new', 'last'].map(memberId => Member.connect(memberId)));
  const end = Number(replicaManager.partition('jobs', 0)!.leaderLog().logEndOffset);
  await produce('a');
  await reset(end);
  expect(await members[0]!.fetch()).toEqual([`${end}-${end}:1`]);
  expect(await members[0]!.acknowledge(AcknowledgeType.ACCEPT, end)).toBe(Errors.NONE);
  await reset(end);
  expect(await members[1]!.fetch()).toEqual([`${end}-${end}:1`]);
  // As if the log had lost records before the current leader epoch, which began at offset 0.
  await reset(1_000);
  expect((await members[2]!.fetch())[0]).toMatch(/^0-/);
  const { results } = await shareStatePersister.readSummary({
    groupId: GROUP,
    topics: [{ topicId, partitions: [{ partition: 0, leaderEpoch: 0 }] }],
  });
  expect(results[0]?.partitions[0]?.startOffset).toBe(0);
  for (const { client } of members) client.close();
});

it('retention keeps a record whose dead letter waits, and no earlier one', async () => {
  const { shareStatePersister, replicaManager } = broker.services;
  const log = replicaManager.partition('jobs', 0)!.leaderLog();
  log.roll();
  const offset = Number(log.logEndOffset);
  await produce('rejected');
  const stateBatches = [
    { firstOffset: offset, lastOffset: offset, deliveryState: RecordState.ARCHIVING, deliveryCount: 1 },
  ];
  const state = {
    partition: 0,
    stateEpoch: 1,
    leaderEpoch: 0,
    startOffset: offset,
    deliveryCompleteCount: 0,
  };
  await shareStatePersister.write({
    groupId: GROUP,
    topics: [{ topicId, partitions: [{ ...state, stateBatches }] }],
  });
  for (const [resourceType, resourceName, name, value] of [
    [ConfigResourceType.GROUP, GROUP, 'errors.deadletterqueue.topic.name', 'dlq.jobs'],
    [ConfigResourceType.TOPIC, 'jobs', 'retention.bytes', '0'],
  ] as const) {
    const altered = await admin.send(INCREMENTAL_ALTER_CONFIGS, 1, {
      resources: [{ resourceType, resourceName, configs: [{ name, value, configOperation: 0 }] }],
    });
    expect(altered.responses[0]?.errorCode).toBe(Errors.NONE);
  }
  await untilPasses(() => expect(log.config.retentionBytes).toBe(0), { timeout: 10_000 });
  log.deleteOldSegments();
  await untilPasses(() => expect(log.logStartOffset).toBe(offset), { timeout: 10_000 });
});
