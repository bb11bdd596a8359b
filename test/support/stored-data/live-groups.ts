import { expect } from 'vitest';
import { ConfigResourceType } from '../../../src/broker/metadata/config-resource.ts';
import { errorName } from '../../../src/common/protocol/errors.ts';
import { METADATA } from '../../../src/common/protocol/messages/03-metadata.ts';
import { OFFSET_COMMIT } from '../../../src/common/protocol/messages/08-offset-commit.ts';
import { FIND_COORDINATOR } from '../../../src/common/protocol/messages/10-find-coordinator.ts';
import { JOIN_GROUP } from '../../../src/common/protocol/messages/11-join-group.ts';
import { HEARTBEAT } from '../../../src/common/protocol/messages/12-heartbeat.ts';
import { SYNC_GROUP } from '../../../src/common/protocol/messages/14-sync-group.ts';
import { DESCRIBE_GROUPS } from '../../../src/common/protocol/messages/15-describe-groups.ts';
import { LIST_GROUPS } from '../../../src/common/protocol/messages/16-list-groups.ts';
import { DESCRIBE_CONFIGS } from '../../../src/common/protocol/messages/32-describe-configs.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import {
  CONSUMER_GROUP_HEARTBEAT,
  type ConsumerGroupHeartbeatRequest,
} from '../../../src/common/protocol/messages/68-consumer-group-heartbeat.ts';
import { CONSUMER_GROUP_DESCRIBE } from '../../../src/common/protocol/messages/69-consumer-group-describe.ts';
import { SHARE_FETCH } from '../../../src/common/protocol/messages/78-share-fetch.ts';
import { SHARE_ACKNOWLEDGE } from '../../../src/common/protocol/messages/79-share-acknowledge.ts';
import type { Input } from '../../../src/common/protocol/schema.ts';
import { createTopic } from '../clients/client-records.ts';
import { ShareGroup, TOPICS } from '../groups/share-group-requests.ts';
import { StreamsBeats } from '../groups/streams-beats.ts';
import type { BrokerProcess } from '../processes/broker-process.ts';
import { writeTopic } from '../clients/kcat-records.ts';
import { WireClient } from '../wire/wire-client.ts';

const PATIENCE_MS = 90_000;
/** No member expires during a test. */
const SESSION_MS = 600_000;
const ACKNOWLEDGE_TYPES = { accept: 1, release: 2, reject: 3 } as const;
const DYNAMIC_GROUP_CONFIG = 8;

/** The settings of a broker for {@link LiveGroups}. */
export const GROUP_PROPERTIES: Record<string, string> = {
  'offsets.topic.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
  'group.streams.initial.rebalance.delay.ms': '0',
  ...Object.fromEntries(
    ['consumer', 'share', 'streams'].flatMap(kind => [
      [`group.${kind}.assignment.interval.ms`, '0'],
      [`group.${kind}.session.timeout.ms`, `${SESSION_MS}`],
      [`group.${kind}.max.session.timeout.ms`, `${SESSION_MS}`],
    ]),
  ),
};

/**
 * One group of each kind on the topic `t`, each named for its kind, with members that outlive a restart of the broker.
 * The consumer and the streams group are in the middle of a rebalance: their first member has partitions to give up.
 */
export class LiveGroups {
  private readonly port: number;
  private client!: WireClient;
  private topicId = '';
  private classicMember = { memberId: '', generationId: 0 };
  private shareSessionEpoch = 0;

  private constructor(port: number) {
    this.port = port;
  }

  static async create({ port, bootstrap }: BrokerProcess): Promise<LiveGroups> {
    await createTopic(bootstrap, 't', TOPICS.t);
    const records = Array.from({ length: 10 }, (_, index) => ({ key: 'k', value: `${index}` }));
    await writeTopic(bootstrap, 't', records, { partition: 0 });
    const groups = new LiveGroups(port);
    await groups.reconnect();
    await groups.joinClassic();
    await groups.joinConsumer('a', { subscribedTopicNames: ['t'], instanceId: 'static', rackId: 'rack' });
    await groups.joinConsumer('b', { subscribedTopicNames: ['t'], serverAssignor: 'range' });
    await groups.streams.ready();
    await groups.streams.beat('second', 0, { userEndpoint: { host: 'somewhere', port: 8080 } });
    await groups.joinShare();
    await groups.commit(1);
    return groups;
  }

  /** Connects, and waits until the group coordinator has loaded its partition. */
  async reconnect(): Promise<void> {
    this.client?.close();
    this.client = await WireClient.open(this.port, { patienceMs: PATIENCE_MS });
    this.shareSessionEpoch = 0;
    const errors = async () => {
      const found = await this.client.send(FIND_COORDINATOR, 4, {
        coordinatorKeys: ['classic'],
      });
      const listed = await this.client.send(LIST_GROUPS, 5, {});
      const described = await this.describeClassic();
      return [found.coordinators[0]!, listed, described].map(({ errorCode }) => errorName(errorCode));
    };
    await expect.poll(errors).toEqual(['NONE', 'NONE', 'NONE']);
    const { topics } = await this.client.send(METADATA, 12, {
      topics: [{ name: 't' }],
    });
    this.topicId = topics[0]!.topicId;
  }

  /** The groups as an administrator sees them. */
  async describe() {
    const resources = [
      { resourceType: ConfigResourceType.GROUP, resourceName: 'share', configurationKeys: null },
    ];
    const { results } = await this.client.send(DESCRIBE_CONFIGS, 4, {
      resources,
    });
    return {
      classic: await this.describeClassic(),
      consumer: await this.describeConsumer(),
      streams: await this.streams.describe(),
      share: await this.share.describe(),
      shareSettings: results[0]!.configs
        .filter(({ configSource }) => configSource === DYNAMIC_GROUP_CONFIG)
        .map(({ name, value }) => `${name}=${value}`),
    };
  }

  /** Sends a heartbeat of each member in its present epoch. Returns the names of the error codes. */
  async heartbeats(): Promise<unknown[]> {
    const { consumer, streams, share } = await this.describe();
    const answers: { errorCode: number }[] = [
      await this.client.send(HEARTBEAT, 4, {
        groupId: 'classic',
        ...this.classicMember,
      }),
    ];
    for (const { memberId, memberEpoch } of consumer.members)
      answers.push(await this.beatConsumer({ memberId, memberEpoch }));
    for (const { memberId, memberEpoch } of streams.members)
      answers.push(await this.streams.beat(memberId, memberEpoch));
    const [, , shareError] = await this.share.beat('worker', share.members[0]!.memberEpoch);
    return [...answers.map(({ errorCode }) => errorName(errorCode)), shareError];
  }

  /** The first member of each group that has offsets commits one. */
  async commit(committedOffset: number): Promise<void> {
    const { consumer, streams } = await this.describe();
    const committers = [
      ['classic', this.classicMember.memberId, this.classicMember.generationId],
      ['consumer', consumer.members[0]!.memberId, consumer.members[0]!.memberEpoch],
      ['streams', streams.members[0]!.memberId, streams.members[0]!.memberEpoch],
    ] as const;
    for (const [groupId, memberId, generationIdOrMemberEpoch] of committers) {
      const partitions = [
        { partitionIndex: 0, committedOffset, committedLeaderEpoch: 0, committedMetadata: groupId },
      ];
      const body = { groupId, memberId, generationIdOrMemberEpoch, topics: [{ name: 't', partitions }] };
      const answer = await this.client.send(OFFSET_COMMIT, 9, body);
      expect(errorName(answer.topics[0]!.partitions[0]!.errorCode), groupId).toBe('NONE');
    }
  }

  /** Fetches in the share group until records come. Returns each as its offset and its delivery count: `3 x2`. */
  async acquire(): Promise<string[]> {
    const acquired: string[] = [];
    const fetch = async () => {
      const answer = await this.client.send(SHARE_FETCH, 1, {
        ...this.nextShareRequest(),
        maxWaitMs: 500,
        minBytes: 1,
        maxRecords: 100,
        batchSize: 100,
        topics: [{ topicId: this.topicId, partitions: [{ partitionIndex: 0 }] }],
      });
      for (const { firstOffset, lastOffset, deliveryCount } of answer.responses[0]?.partitions[0]
        ?.acquiredRecords ?? []) {
        for (let offset = Number(firstOffset); offset <= lastOffset; offset++)
          acquired.push(`${offset} x${deliveryCount}`);
      }
      return acquired.length;
    };
    await expect.poll(fetch).toBeGreaterThan(0);
    return acquired;
  }

  /** Acknowledges acquired records of the share group, by their offsets. */
  async acknowledge(types: Record<number, keyof typeof ACKNOWLEDGE_TYPES>): Promise<void> {
    const acknowledgementBatches = Object.entries(types).map(([offset, type]) => ({
      firstOffset: Number(offset),
      lastOffset: Number(offset),
      acknowledgeTypes: [ACKNOWLEDGE_TYPES[type]],
    }));
    const answer = await this.client.send(SHARE_ACKNOWLEDGE, 1, {
      ...this.nextShareRequest(),
      topics: [{ topicId: this.topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }],
    });
    expect(errorName(answer.responses[0]!.partitions[0]!.errorCode)).toBe('NONE');
  }

  private get streams(): StreamsBeats {
    return new StreamsBeats(this.client, 'streams');
  }

  private get share(): ShareGroup {
    return new ShareGroup(this.client, 'share');
  }

  private nextShareRequest() {
    return { groupId: 'share', memberId: 'worker', shareSessionEpoch: this.shareSessionEpoch++ };
  }

  private async joinClassic(): Promise<void> {
    const { memberId, generationId } = await this.client.send(JOIN_GROUP, 3, {
      groupId: 'classic',
      sessionTimeoutMs: SESSION_MS,
      rebalanceTimeoutMs: SESSION_MS,
      protocolType: 'test',
      protocols: [{ name: 'only', metadata: Buffer.from('subscription') }],
    });
    this.classicMember = { memberId, generationId };
    const assignments = [{ memberId, assignment: Buffer.from('assignment') }];
    await this.client.send(SYNC_GROUP, 3, {
      groupId: 'classic',
      ...this.classicMember,
      assignments,
    });
  }

  private async joinConsumer(memberId: string, subscription: ConsumerBeat): Promise<void> {
    await this.beatConsumer({
      memberId,
      memberEpoch: 0,
      rebalanceTimeoutMs: SESSION_MS,
      topicPartitions: [],
      ...subscription,
    });
  }

  private beatConsumer(beat: ConsumerBeat) {
    return this.client.send(CONSUMER_GROUP_HEARTBEAT, 1, {
      groupId: 'consumer',
      ...beat,
    });
  }

  private async joinShare(): Promise<void> {
    const configs = [{ name: 'share.auto.offset.reset', configOperation: 0, value: 'earliest' }];
    const resources = [{ resourceType: ConfigResourceType.GROUP, resourceName: 'share', configs }];
    await this.client.send(INCREMENTAL_ALTER_CONFIGS, 1, { resources });
    await this.share.beat('worker', 0);
    await this.share.settle(TOPICS.t);
    expect(await this.acquire()).toHaveLength(10);
    const types = [
      'accept',
      'accept',
      'accept',
      'release',
      'release',
      'reject',
      'release',
      'release',
      'accept',
      'release',
    ] as const;
    await this.acknowledge(Object.fromEntries(types.entries()));
  }

  private async describeClassic() {
    const { groups } = await this.client.send(DESCRIBE_GROUPS, 5, {
      groups: ['classic'],
    });
    return groups[0]!;
  }

  private async describeConsumer() {
    const { groups } = await this.client.send(CONSUMER_GROUP_DESCRIBE, 1, { groupIds: ['consumer'] });
    return {
      ...groups[0]!,
      members: groups[0]!.members.toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1)),
    };
  }
}

type ConsumerBeat = Partial<Input<typeof ConsumerGroupHeartbeatRequest>>;
