import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { MetadataRequest, MetadataResponse } from '../../src/common/protocol/messages/03-metadata.ts';
import {
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
} from '../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import {
  ShareGroupHeartbeatRequest,
  ShareGroupHeartbeatResponse,
} from '../../src/common/protocol/messages/76-share-group-heartbeat.ts';
import { ShareFetchRequest, ShareFetchResponse } from '../../src/common/protocol/messages/78-share-fetch.ts';
import type { Input } from '../../src/common/protocol/schema.ts';
import type { WarmCase } from './bench-case.ts';
import { BenchConnection, check, waitForCoordinators } from './bench-connection.ts';
import { filledTopic } from './fetch-cases.ts';
import { SHAPES } from './json-records.ts';

const MEMBERS = 10;
const PARTITIONS = 5;
const GROUP_RESOURCE = 32;
const ACCEPT = 1;
/** The default of max.poll.records. */
const RECORDS = 500;
const HEARTBEAT_MS = 20;

export const shareGroup: WarmCase = {
  name: 'share-group',
  about:
    '10 members of a share group accept 100 B records of 5 partitions, with each fetch those of the one before',
  setup: {
    nodes: 1,
    properties: {
      'share.coordinator.state.topic.replication.factor': '1',
      'share.coordinator.state.topic.min.isr': '1',
    },
  },
  figures: {
    acknowledged: { unit: 'records/s', better: 'more', barRatio: 1.5 },
    'broker CPU': { unit: 's/million', better: 'less', barRatio: 0.5 },
  },
  async prepare(brokers, scale, atEnd) {
    const { port } = brokers;
    const { topic, requests } = await filledTopic(brokers, PARTITIONS, 1e9 * Math.max(scale.share, 0.05));
    const admin = await BenchConnection.open(port);
    atEnd(() => admin.close());
    await waitForCoordinators(admin);
    const { topics } = await admin.send(MetadataRequest, MetadataResponse, 12, { topics: [{ name: topic }] });
    let groups = 0;
    return async () => {
      const group = { groupId: `workers-${groups++}`, topic, topicId: topics[0]!.topicId };
      await readFromStart(admin, group.groupId);
      const delivered = new Delivered(requests * SHAPES.small.records);
      const members = await Promise.all(
        Array.from({ length: MEMBERS }, () => ShareMember.join(port, group, delivered)),
      );
      // The first fetches wait until the share partitions have loaded.
      do await runAll(members, scale.roundSeconds / 10);
      while (delivered.acknowledged === 0);
      const before = delivered.acknowledged;
      const [seconds, cpu] = await brokers.withCpu(() => runAll(members, scale.roundSeconds));
      const acknowledged = delivered.acknowledged - before;
      delivered.verify();
      for (const member of members) member.close();
      return { acknowledged: acknowledged / seconds, 'broker CPU': cpu / (acknowledged / 1e6) };
    };
  },
};

interface Group {
  readonly groupId: string;
  readonly topic: string;
  readonly topicId: string;
}

async function readFromStart(connection: BenchConnection, groupId: string): Promise<void> {
  const configs = [{ name: 'share.auto.offset.reset', configOperation: 0, value: 'earliest' }];
  const types = [IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse] as const;
  const { responses } = await connection.send(...types, 1, {
    resources: [{ resourceType: GROUP_RESOURCE, resourceName: groupId, configs }],
    validateOnly: false,
  });
  check('IncrementalAlterConfigs', responses[0]?.errorCode ?? -1);
}

/** Runs all members for a time, or until they have all records. Returns the seconds that it took. */
async function runAll(members: readonly ShareMember[], seconds: number): Promise<number> {
  const startedAt = performance.now();
  await Promise.all(members.map(member => member.run(startedAt + seconds * 1000)));
  return (performance.now() - startedAt) / 1000;
}

/** Which records have been with a member: none may be with two. */
class Delivered {
  acknowledged = 0;
  /** With so many records the members stop. */
  private readonly wanted: number;
  private readonly seen = new Map<number, Uint8Array>();
  private acquired = 0;

  constructor(wanted: number) {
    this.wanted = wanted;
  }

  get isAll(): boolean {
    return this.acquired >= this.wanted;
  }

  acquire(partition: number, first: number, last: number): void {
    let seen = this.seen.get(partition) ?? new Uint8Array(1 << 20);
    if (last >= seen.length) {
      const longer = new Uint8Array(2 * last);
      longer.set(seen);
      seen = longer;
    }
    this.seen.set(partition, seen.fill(1, first, last + 1));
    this.acquired += last - first + 1;
  }

  verify(): void {
    let distinct = 0;
    for (const seen of this.seen.values()) for (const each of seen) distinct += each;
    if (distinct !== this.acquired)
      throw new Error(`${this.acquired - distinct} of ${this.acquired} records came twice`);
  }
}

type FetchBody = Input<typeof ShareFetchRequest>;
type Acknowledgement = NonNullable<NonNullable<FetchBody['topics']>[number]['partitions']>[number];

class ShareMember {
  private readonly connection: BenchConnection;
  private readonly memberId: string;
  private readonly group: Group;
  private readonly partitions: readonly number[];
  private readonly delivered: Delivered;
  private sessionEpoch = 0;
  /** Of the records that came with the latest answer. */
  private acknowledgements: Acknowledgement[] = [];
  private unacknowledged = 0;

  private constructor(
    connection: BenchConnection,
    memberId: string,
    group: Group,
    partitions: readonly number[],
    delivered: Delivered,
  ) {
    this.connection = connection;
    this.memberId = memberId;
    this.group = group;
    this.partitions = partitions;
    this.delivered = delivered;
  }

  /** Returns when the member has partitions, as all have their share of in the end. */
  static async join(port: number, group: Group, delivered: Delivered): Promise<ShareMember> {
    const connection = await BenchConnection.open(port);
    const memberId = randomUUID();
    const types = [ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse] as const;
    let memberEpoch = 0;
    for (;;) {
      const subscription = memberEpoch === 0 ? { subscribedTopicNames: [group.topic] } : {};
      const body = { groupId: group.groupId, memberId, memberEpoch, ...subscription };
      const answer = await connection.send(...types, 1, body);
      check('ShareGroupHeartbeat', answer.errorCode);
      memberEpoch = answer.memberEpoch;
      const partitions = answer.assignment?.topicPartitions[0]?.partitions ?? [];
      if (partitions.length > 0) return new ShareMember(connection, memberId, group, partitions, delivered);
      await sleep(HEARTBEAT_MS);
    }
  }

  async run(until: number): Promise<void> {
    while (performance.now() < until && !this.delivered.isAll) await this.fetch();
  }

  private async fetch(): Promise<void> {
    const isFirst = this.sessionEpoch === 0;
    const partitions = isFirst
      ? this.partitions.map(partitionIndex => ({ partitionIndex, acknowledgementBatches: [] }))
      : this.acknowledgements;
    const answer = await this.connection.send(ShareFetchRequest, ShareFetchResponse, 1, {
      groupId: this.group.groupId,
      memberId: this.memberId,
      shareSessionEpoch: this.sessionEpoch++,
      maxWaitMs: 500,
      minBytes: 1,
      maxRecords: RECORDS,
      batchSize: RECORDS,
      topics: partitions.length === 0 ? [] : [{ topicId: this.group.topicId, partitions }],
      forgottenTopicsData: [],
    });
    check('ShareFetch', answer.errorCode);
    this.delivered.acknowledged += this.unacknowledged;
    this.unacknowledged = 0;
    this.acknowledgements = [];
    for (const partition of answer.responses[0]?.partitions ?? []) {
      check('ShareFetch', partition.errorCode);
      check('an acknowledgement', partition.acknowledgeErrorCode);
      if (partition.acquiredRecords.length > 0) this.take(partition);
    }
  }

  private take({ partitionIndex, acquiredRecords, records }: FetchedPartition): void {
    const { delivered } = this;
    for (const { firstOffset, lastOffset, deliveryCount } of acquiredRecords) {
      if (deliveryCount !== 1) throw new Error(`delivery ${deliveryCount} of record ${firstOffset}`);
      delivered.acquire(partitionIndex, Number(firstOffset), Number(lastOffset));
      this.unacknowledged += Number(lastOffset) - Number(firstOffset) + 1;
    }
    if (records === null || records.length === 0) throw new Error('records were acquired and not sent');
    const acknowledgementBatches = acquiredRecords.map(({ firstOffset, lastOffset }) => ({
      firstOffset,
      lastOffset,
      acknowledgeTypes: [ACCEPT],
    }));
    this.acknowledgements.push({ partitionIndex, acknowledgementBatches });
  }

  close(): void {
    this.connection.close();
  }
}

type FetchedPartition = ShareFetchResponse['responses'][number]['partitions'][number];
